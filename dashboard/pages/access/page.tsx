import { PageHeader } from "../../ui/page-header.tsx";
import { Access } from "./access.tsx";
import { texts } from "./texts.ts";

/** The Access page. */
export function AccessPage() {
  return (
    <>
      <PageHeader title={texts().access} />
      <Access />
    </>
  );
}
