// The readers of a stream, and the workers of a queue.
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, isLimitedToTenant } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { Badge } from "../../ui/badge.tsx";
import { Code } from "../../ui/code.tsx";
import { exact } from "../../ui/format.ts";
import { type Column, Table } from "../../ui/table.tsx";
import { Count } from "./cells.tsx";
import {
  type Destination,
  type Listed,
  pathOf,
  type Queue,
  refreshMilliseconds,
  type Stream,
  tenantOf,
} from "./listing.ts";
import { Section } from "./section.tsx";
import { texts } from "./texts.ts";

type Reader = ApiSchemas["StreamReader"];

/** The readers with their lag, highest lag first. */
export function Readers({ stream }: { stream: Stream }) {
  const labels = texts();
  const name = (reader: Reader) => (
    <>
      {clientLink(stream, reader.clientId)} {!reader.online && <Badge>{labels.offline}</Badge>}
      <div class="quiet streams-clipped">
        <Code isTruncated>{reader.filter}</Code>
      </div>
    </>
  );
  const columns: Column<Reader>[] = [
    { key: "client", title: labels.client, kind: "name", cell: name },
    { key: "offset", title: labels.offset, kind: "number", isSecondary: true, cell: (one) => one.offset },
    { key: "inflight", title: labels.inflight, kind: "number", isSecondary: true, cell: (one) => exact(one.inflight) },
    { key: "lag", title: labels.lag, kind: "number", cell: (one) => exact(one.lag) },
    {
      key: "skipped",
      title: labels.skipped,
      kind: "number",
      cell: (one) =>
        one.possiblySkipped === undefined ? <Count value={one.skipped} /> : labels.upTo(exact(one.possiblySkipped)),
    },
  ];
  return <Consumers item={stream} list="readers" columns={columns} />;
}

/** The workers, busiest first. */
export function Workers({ queue }: { queue: Queue }) {
  const labels = texts();
  const columns: Column<ApiSchemas["QueueWorker"]>[] = [
    { key: "client", title: labels.client, kind: "name", cell: (one) => clientLink(queue, one.clientId) },
    { key: "inflight", title: labels.inflight, kind: "number", cell: (one) => exact(one.inflight) },
  ];
  return <Consumers item={queue} list="workers" columns={columns} />;
}

/** A flow reads under the client identifier `$flow/NAME`. */
function clientLink(item: Destination, clientId: string) {
  const flow = isLimitedToTenant() ? undefined : /^\$flow\/(.+)$/.exec(clientId)?.[1];
  return <a href={flow === undefined ? links.client(clientId, tenantOf(item)) : links.flow(flow)}>{clientId}</a>;
}

interface Consumer {
  readonly clientId: string;
  readonly filter?: string;
}

interface ConsumersProps<Row> {
  readonly item: Destination;
  readonly list: "readers" | "workers";
  readonly columns: readonly Column<Row>[];
}

function Consumers<Row extends Consumer>({ item, list, columns }: ConsumersProps<Row>) {
  const labels = texts();
  const load = () => call<Listed<Row> & { readonly total: number }>(pathOf(item, `/${list}`));
  const { data, problem } = usePoll(load, refreshMilliseconds);
  return (
    <Section title={labels[list]} count={data?.total} problem={problem}>
      {(data !== null || problem === null) && (
        <Table
          label={labels[list]}
          columns={columns}
          rows={data?.items ?? null}
          rowKey={({ clientId, filter }) => JSON.stringify([clientId, filter])}
          empty={<p class="quiet">{labels[item.kind].noConsumers(item.name)}</p>}
        />
      )}
      {data !== null && data.total > data.items.length && (
        <p class="quiet">{labels[item.kind].moreConsumers(exact(data.items.length))}</p>
      )}
    </Section>
  );
}
