import { PageHeader } from "../../ui/page-header.tsx";
import { Topics } from "./topics.tsx";
import { texts } from "./texts.ts";

/** The Topics page. */
export function TopicsPage() {
  return (
    <>
      <PageHeader title={texts().topics} />
      <Topics />
    </>
  );
}
