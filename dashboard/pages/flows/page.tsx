import { PageHeader } from "../../ui/page-header.tsx";
import { Flows } from "./flows.tsx";
import { texts } from "./texts.ts";

/** The Flows page. */
export function FlowsPage() {
  return (
    <>
      <PageHeader title={texts().flows} />
      <Flows />
    </>
  );
}
