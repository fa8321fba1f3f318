import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, type Page } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { Badge } from "../../ui/badge.tsx";
import { Code } from "../../ui/code.tsx";
import { Downloads } from "../../ui/downloads.tsx";
import { Problem } from "../../ui/problem.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { texts } from "./texts.ts";

type Subscriber = ApiSchemas["Subscriber"];

const shownMax = 50;

/** The clients whose subscriptions match a topic. */
export function Subscribers({ topic, tenant }: { topic: string; tenant: string | null }) {
  const labels = texts();
  const path = inTenant(`subscriptions?${new URLSearchParams({ topic })}`, tenant);
  const { data, problem } = usePoll(() => call<Page<Subscriber>>(`${path}&limit=${shownMax}`), 5000, [path]);
  const columns: Column<Subscriber>[] = [
    {
      key: "client",
      title: labels.client,
      kind: "name",
      cell: (row) => (
        <a href={links.client(row.clientId, row.tenant)}>
          <Code>{row.clientId}</Code>
        </a>
      ),
    },
    {
      key: "state",
      title: labels.state,
      cell: ({ connected }) => (
        <Badge hasDot tone={connected ? "success" : "neutral"}>
          {connected ? labels.connected : labels.offline}
        </Badge>
      ),
    },
    {
      key: "filters",
      title: labels.subscription,
      cell: ({ subscriptions }) => (
        <Code>{subscriptions.map(({ filter, qos }) => `${filter} (QoS ${qos})`).join(", ")}</Code>
      ),
    },
  ];
  return (
    <section class="topics-section">
      <div class="toolbar">
        <h3 class="spacer">{labels.subscribers}</h3>
        <a href={links.messages({ topic, tenant })}>{labels.whyNot}</a>
      </div>
      <Problem text={problem} />
      {problem === null && (
        <Table
          label={labels.subscribers}
          columns={columns}
          rows={data?.items ?? null}
          rowKey={({ clientId, tenant: own }) => `${own}/${clientId}`}
          empty={<p class="quiet">{labels.noSubscribers}</p>}
        />
      )}
      {data !== null && data.items.length > 0 && (
        <p class="toolbar quiet">
          {(data.next !== null || data.incomplete === true) && labels.moreSubscribers}
          <Downloads path={path} />
        </p>
      )}
    </section>
  );
}
