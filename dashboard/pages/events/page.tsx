import { PageHeader } from "../../ui/page-header.tsx";
import { Events } from "./events.tsx";
import { texts } from "./texts.ts";

/** The Events page. */
export function EventsPage() {
  return (
    <>
      <PageHeader title={texts().events} />
      <Events />
    </>
  );
}
