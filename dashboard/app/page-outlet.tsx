import { CloudOff, Compass, TriangleAlert } from "lucide-preact";
import type { ComponentType } from "preact";
import { useEffect, useErrorBoundary, useState } from "preact/hooks";
import { Button, LinkButton } from "../ui/button.tsx";
import { EmptyState, Loading } from "../ui/empty-state.tsx";
import { PageHeader } from "../ui/page-header.tsx";
import { links } from "./links.ts";
import type { PageEntry } from "./pages.ts";
import { texts } from "./texts.ts";

const loadedPages = new Map<PageEntry, ComponentType>();

/** Loads and shows a page. Give each page its own `key`. */
export function PageOutlet({ page }: { page: PageEntry }) {
  const labels = texts();
  const [outcome, setOutcome] = useState<"loading" | "loaded" | "failed">("loading");
  const [crash] = useErrorBoundary(reportError) as readonly [unknown, unknown];
  useEffect(() => {
    page.load().then(
      (component) => {
        loadedPages.set(page, component);
        setOutcome("loaded");
      },
      () => setOutcome("failed"),
    );
  }, [page]);
  const Page = loadedPages.get(page);
  if (crash === undefined && Page !== undefined) return <Page />;
  if (crash === undefined && outcome !== "failed") return <Loading />;
  // Browsers remember a failed import, so only a reload can repeat it.
  const reload = <Button onClick={() => location.reload()}>{labels.reload}</Button>;
  return (
    <>
      <PageHeader title={crash === undefined ? labels.notLoaded : labels.crashed} />
      <EmptyState
        icon={crash === undefined ? CloudOff : TriangleAlert}
        title={crash instanceof Error ? crash.message : labels.notLoadedHelp}
        action={reload}
      />
    </>
  );
}

/** The page for an unknown URL. */
export function NotFound() {
  const labels = texts();
  const action = <LinkButton href={links.overview()}>{labels.toOverview}</LinkButton>;
  return (
    <>
      <PageHeader title={labels.notFound} />
      <EmptyState icon={Compass} title={labels.notFoundHelp} action={action} />
    </>
  );
}
