import { PageHeader } from "../../ui/page-header.tsx";
import { Rules } from "./rules.tsx";
import { texts } from "./texts.ts";

/** The Rules page. */
export function RulesPage() {
  return (
    <>
      <PageHeader title={texts().rules} />
      <Rules />
    </>
  );
}
