import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { Badge } from "../../ui/badge.tsx";
import { Card } from "../../ui/card.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { texts } from "./texts.ts";

type Etcd = NonNullable<ApiSchemas["Cluster"]["etcd"]>;

const tones = { healthy: "success", learner: "info", stalled: "warning", alarm: "danger", down: "danger" } as const;

/** The etcd members, and how many more of them can fail. */
export function EtcdMembers({ etcd: { members, hasQuorum, failuresTolerated } }: { etcd: Etcd }) {
  const labels = texts();
  const columns: Column<Etcd["members"][number]>[] = [
    { key: "url", title: labels.address, kind: "name", cell: ({ url }) => <code>{url}</code> },
    {
      key: "state",
      title: labels.state,
      cell: ({ state }) => (
        <Badge tone={tones[state]} hasDot>
          {labels.etcdStates[state]}
        </Badge>
      ),
    },
    {
      key: "version",
      title: labels.version,
      cell: ({ version }) => (
        <>
          {version ?? "–"}
          {version?.startsWith("3.4.") === true && <p class="nodes-advice">{labels.etcdOutdated}</p>}
        </>
      ),
    },
  ];
  const description = hasQuorum ? labels.tolerance(failuresTolerated) : labels.quorumLost;
  return (
    <Card title={labels.etcdMembers} description={description} isFlush>
      <Table label={labels.etcdMembers} columns={columns} rows={members} rowKey={({ url }) => url} />
    </Card>
  );
}
