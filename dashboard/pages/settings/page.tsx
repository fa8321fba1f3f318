import { PageHeader } from "../../ui/page-header.tsx";
import { Settings } from "./settings.tsx";
import { texts } from "./texts.ts";

/** The Settings page. */
export function SettingsPage() {
  return (
    <>
      <PageHeader title={texts().settings} />
      <Settings />
    </>
  );
}
