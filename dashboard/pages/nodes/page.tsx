import { PageHeader } from "../../ui/page-header.tsx";
import { Nodes } from "./nodes.tsx";
import { texts } from "./texts.ts";

/** The Nodes page. */
export function NodesPage() {
  return (
    <>
      <PageHeader title={texts().nodes} />
      <Nodes />
    </>
  );
}
