import { PageHeader } from "../../ui/page-header.tsx";
import { Messages } from "./messages.tsx";
import { texts } from "./texts.ts";

/** The Messages page. */
export function MessagesPage() {
  return (
    <>
      <PageHeader title={texts().messages} />
      <Messages />
    </>
  );
}
