import { DatabaseBackup, KeyRound, RefreshCw, UserCog } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, mayAdminister } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { route } from "../../app/router.ts";
import { Loading } from "../../ui/empty-state.tsx";
import { NotConfigured } from "../../ui/not-configured.tsx";
import { PageHeader } from "../../ui/page-header.tsx";
import { Notice, Problem } from "../../ui/problem.tsx";
import { Tabs } from "../../ui/tabs.tsx";
import { AccountsTab } from "./accounts.tsx";
import { BackupTab } from "./backup.tsx";
import { ReloadTab } from "./reload.tsx";
import { texts } from "./texts.ts";

type Capabilities = ApiSchemas["Capabilities"];

const names = ["api-keys", "logins", "backup", "reload"] as const;
const icons = { "api-keys": KeyRound, logins: UserCog, backup: DatabaseBackup, reload: RefreshCw } as const;

/** The Administration page: API keys, dashboard logins, backup and reload. */
export function AdministrationPage() {
  const labels = texts();
  const { data, problem } = usePoll(() => call<Capabilities>("capabilities"), 5000);
  const current = names.find((name) => name === route.value.segments[0]) ?? names[0];
  const tabs = names.map((key) => ({
    key,
    title: labels.tabs[key],
    href: links.administration(key),
    icon: icons[key],
  }));
  if (!mayAdminister())
    return (
      <>
        <PageHeader title={labels.title} />
        <Notice tone="neutral">{labels.adminsOnly}</Notice>
      </>
    );
  return (
    <>
      <PageHeader title={labels.title} subject={labels.tabs[current]} description={labels.about[current]} />
      <Tabs label={labels.title} tabs={tabs} current={current} />
      {data !== null && <Tab key={current} name={current} capabilities={data} />}
      {data === null && (problem === null ? <Loading /> : <Problem text={problem} />)}
    </>
  );
}

function Tab({ name, capabilities }: { name: (typeof names)[number]; capabilities: Capabilities }) {
  if (name === "reload") return <ReloadTab />;
  if (name === "backup") return <BackupTab isAvailable={capabilities.backup} />;
  if (name === "logins" ? capabilities.logins : capabilities.apiKeys) return <AccountsTab kind={name} />;
  return <NotConfigured title={texts().kinds[name].noFile} feature={name === "logins" ? "logins" : "apiKeys"} />;
}
