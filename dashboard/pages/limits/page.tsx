import { PageHeader } from "../../ui/page-header.tsx";
import { RateLimits } from "./limits.tsx";
import { texts } from "./texts.ts";

/** The Limits page. */
export function LimitsPage() {
  return (
    <>
      <PageHeader title={texts().limits} />
      <RateLimits />
    </>
  );
}
