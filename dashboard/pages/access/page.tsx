import { Ban, ListOrdered, Users } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, mayAdminister } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { route } from "../../app/router.ts";
import { Loading } from "../../ui/empty-state.tsx";
import { NotConfigured } from "../../ui/not-configured.tsx";
import { PageHeader } from "../../ui/page-header.tsx";
import { Problem } from "../../ui/problem.tsx";
import { Tabs } from "../../ui/tabs.tsx";
import "./access.css";
import { BansTab } from "./bans.tsx";
import { RulesTab } from "./rules.tsx";
import { texts } from "./texts.ts";
import { UsersTab } from "./users.tsx";

type Capabilities = ApiSchemas["Capabilities"];

const icons = { users: Users, rules: ListOrdered, bans: Ban } as const;
type TabName = keyof typeof icons;

/** The Access page: MQTT users, access rules and bans. Only admins can see the first two. */
export function AccessPage() {
  const labels = texts();
  const { data, problem } = usePoll(() => call<Capabilities>("capabilities"), 5000);
  const names: readonly TabName[] = mayAdminister() ? ["users", "rules", "bans"] : ["bans"];
  const current = names.find((name) => name === route.value.segments[0]) ?? names[0] ?? "bans";
  const tabs = names.map((key) => ({ key, title: labels[key], href: links.access(key), icon: icons[key] }));
  return (
    <>
      <PageHeader title={labels.access} subject={labels[current]} description={labels.about[current]} />
      <Tabs label={labels.access} tabs={tabs} current={current} />
      {data !== null && <Tab name={current} capabilities={data} />}
      {data === null && (problem === null ? <Loading /> : <Problem text={problem} />)}
    </>
  );
}

function Tab({ name, capabilities }: { name: TabName; capabilities: Capabilities }) {
  const { authenticators, otherUsers, access, bans } = capabilities;
  const labels = texts();
  if (name === "bans") return <BansTab canAdd={bans} />;
  if (name === "rules") {
    if (access) return <RulesTab />;
    return <NotConfigured title={labels.noRuleFile} feature="access" />;
  }
  if (authenticators.length > 0 || otherUsers) return <UsersTab authenticators={authenticators} />;
  return <NotConfigured title={labels.noUserFile} feature="users" />;
}
