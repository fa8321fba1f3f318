import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, isLimitedToTenant } from "../../api/client.ts";
import { connection } from "../../api/live.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { Badge } from "../../ui/badge.tsx";
import { Card } from "../../ui/card.tsx";
import { Code } from "../../ui/code.tsx";
import { EmptyState, Loading } from "../../ui/empty-state.tsx";
import { perSecond } from "../../ui/format.ts";
import { Problem } from "../../ui/problem.tsx";
import { texts } from "./texts.ts";

type Talkers = ApiSchemas["TopTalkers"];

/** The request lasts this long. A short sample with long pauses keeps the connection and the publish path free. */
const sampleSeconds = 2;
const pauseMilliseconds = 13_000;

/** Two cards: the clients and the topics with the most published messages. */
export function Busiest() {
  const labels = texts();
  const load = (): Promise<Talkers> => call(`top?seconds=${sampleSeconds}&limit=5`);
  const { data, problem } = usePoll(connection.value === "open" ? load : null, pauseMilliseconds);
  return (
    <>
      {(["clients", "topics"] as const).map((list) => (
        <Card key={list} title={labels.busiest[list]}>
          <Problem text={problem} />
          {data === null ? (
            problem === null && <Loading />
          ) : (
            <Ranking items={data[list]} hrefOf={list === "clients" ? links.client : links.topic} />
          )}
        </Card>
      ))}
    </>
  );
}

function Ranking({ items, hrefOf }: { items: Talkers["clients"]; hrefOf: (name: string, tenant?: string) => string }) {
  const [first] = items;
  if (first === undefined) return <EmptyState title={texts().noTraffic} />;
  return (
    <ol class="overview-list overview-ranking">
      {items.map(({ name, tenant, count }) => (
        <li key={hrefOf(name, tenant)} style={{ "--share": `${(100 * count) / first.count}%` }}>
          <a href={hrefOf(name, tenant)}>
            <Code isTruncated>{name}</Code>
          </a>
          {tenant !== undefined && !isLimitedToTenant() && <Badge>{tenant}</Badge>}
          <span class="number spacer nowrap">{perSecond(count / sampleSeconds)}</span>
        </li>
      ))}
    </ol>
  );
}
