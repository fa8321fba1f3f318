import { PageHeader } from "../../ui/page-header.tsx";
import { Clients } from "./clients.tsx";
import { texts } from "./texts.ts";

/** The Clients page. */
export function ClientsPage() {
  return (
    <>
      <PageHeader title={texts().clients} />
      <Clients />
    </>
  );
}
