import { PageHeader } from "../../ui/page-header.tsx";
import { Overview } from "./overview.tsx";
import { texts } from "./texts.ts";

/** The Overview page. */
export function OverviewPage() {
  return (
    <>
      <PageHeader title={texts().overview} />
      <Overview />
    </>
  );
}
