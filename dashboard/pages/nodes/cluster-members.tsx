import { Trash2 } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, mayAdminister, type Page } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { Badge } from "../../ui/badge.tsx";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { confirm } from "../../ui/dialog.tsx";
import { clock, short } from "../../ui/format.ts";
import { Notice, Problem } from "../../ui/problem.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { perform } from "../../ui/toast.tsx";
import { EtcdMembers } from "./etcd-members.tsx";
import { texts } from "./texts.ts";

type Member = ApiSchemas["ClusterNode"];
type Cluster = ApiSchemas["Cluster"];

const refreshMilliseconds = 3000;
const flowRefreshMilliseconds = 10_000;
/** Replication lag, in log entries, above which the page shows a warning. */
const lagMax = 1000;
const clockSecondsMax = 1;
const tones = { running: "success", joining: "info", leaving: "warning", gone: "danger" } as const;

/** The problems and the members of the cluster. */
export function ClusterMembers() {
  const labels = texts();
  const { data: cluster, problem, refresh } = usePoll(() => call<Cluster>("cluster"), refreshMilliseconds);
  const flows = usePoll(() => call<Page<ApiSchemas["Flow"]>>("flows"), flowRefreshMilliseconds).data?.items ?? [];
  const remove = async (name: string): Promise<void> => {
    if (!(await confirm({ title: labels.reallyLeave(name), message: labels.leaveHelp, action: labels.leave }))) return;
    if (await perform(call(`cluster/nodes/${encodeURIComponent(name)}`, "DELETE"), labels.left(name))) refresh();
  };
  const columns: Column<Member>[] = [
    { key: "name", title: labels.node, kind: "name", cell: ({ name }) => <code class="nowrap">{name}</code> },
    { key: "state", title: labels.state, cell: (member) => <MemberState member={member} /> },
    { key: "version", title: labels.version, isSecondary: true, cell: ({ version }) => version ?? "–" },
    { key: "clients", title: labels.clients, kind: "number", isSecondary: true, cell: ({ clients }) => short(clients) },
    {
      key: "lag",
      title: labels.lag,
      kind: "number",
      isSecondary: true,
      cell: ({ role, lag }) => (role === "storage" ? short(lag) : "–"),
    },
    {
      key: "slots",
      title: labels.ownedSlots,
      isSecondary: true,
      cell: ({ ownedSlots }) => ownedSlots.join(", ") || "–",
    },
  ];
  if (flows.some(({ node }) => node !== undefined)) {
    const flowsOf = ({ name }: Member) => (
      <div class="actions">
        {flows
          .filter(({ node }) => node === name)
          .map((flow) => (
            <a key={flow.name} href={links.flow(flow.name)}>
              {flow.name}
            </a>
          ))}
      </div>
    );
    columns.push({ key: "flows", title: labels.flows, isSecondary: true, cell: flowsOf });
  }
  if (mayAdminister()) {
    const button = ({ name, state }: Member) =>
      state !== "leaving" && (
        <Button
          variant="danger"
          size="small"
          icon={Trash2}
          label={`${labels.leave} ${name}`}
          onClick={() => remove(name)}
        />
      );
    columns.push({ key: "actions", title: commonTexts().actions, kind: "actions", cell: button });
  }
  if (cluster === null && problem !== null) return <Problem text={problem} />;
  return (
    <>
      <Problem text={problem} />
      {cluster !== null && <ClusterProblems cluster={cluster} />}
      <Card
        title={labels.members}
        description={cluster === null ? undefined : labels.seenBy(cluster.node, cluster.leader ?? "–")}
        isFlush
      >
        <Table label={labels.members} columns={columns} rows={cluster?.nodes ?? null} rowKey={({ name }) => name} />
      </Card>
      {cluster?.etcd && <EtcdMembers etcd={cluster.etcd} />}
    </>
  );
}

/** Shows the problems of the whole cluster and of the responding node. */
function ClusterProblems({ cluster: { node, unreadyReason, leader, refused, drift } }: { cluster: Cluster }) {
  const labels = texts();
  const problems: (readonly [tone: "danger" | "warning", text: string, help: string])[] = [];
  if (leader === null) problems.push(["danger", labels.noLeader, labels.noLeaderHelp]);
  if (unreadyReason !== null) {
    const text = `${node}: ${labels.unreadyReasons[unreadyReason]}`;
    problems.push([unreadyReason === "draining" ? "warning" : "danger", text, labels.unreadyHelp[unreadyReason]]);
  }
  for (const { node: name, document, reason } of drift)
    problems.push(["warning", `${labels.drift}: ${name}, ${document}`, reason]);
  for (const { name, host, reason, time } of refused)
    problems.push(["warning", `${labels.couldNotJoin}: ${host} (${name}), ${clock(time)}`, reason]);
  return (
    <>
      {problems.map(([tone, text, help]) => (
        <Notice key={text} tone={tone} role="status">
          <strong>{text}</strong>
          <p>{help}</p>
        </Notice>
      ))}
    </>
  );
}

function MemberState({ member }: { member: Member }) {
  const labels = texts();
  const { state, role, isReachable, isDraining } = member;
  return (
    <>
      <div class="actions">
        <Badge tone={tones[state]} hasDot>
          {labels[state]}
        </Badge>
        {isDraining && <Badge tone="warning">{labels.draining}</Badge>}
        {state !== "gone" && !isReachable && <Badge tone="danger">{labels.noConnection}</Badge>}
        {role === "stateless" && <Badge>{labels.stateless}</Badge>}
      </div>
      {adviceFor(member).map((text) => (
        <p key={text} class="nodes-advice">
          {text}
        </p>
      ))}
    </>
  );
}

/** Returns troubleshooting advice for a node. Empty if the node is healthy. */
function adviceFor({ name, state, role, isReachable, lag, clockAheadSeconds }: Member): string[] {
  const labels = texts();
  if (state === "gone" && role !== "stateless")
    return [`${labels.goneHelp} akasa cluster token; akasa cluster join ADDRESS --token - --replace ${name}`];
  if (state === "gone") return [`${labels.goneHelp} akasa cluster leave ${name}`];
  const advice = state === "joining" ? [labels.joiningHelp] : [];
  if (!isReachable) advice.push(labels.unreachableHelp);
  if (lag > lagMax) advice.push(labels.lagHelp);
  const offset = clockAheadSeconds ?? 0;
  if (Math.abs(offset) > clockSecondsMax) advice.push(`${labels.clockHelp} ${offset > 0 ? "+" : ""}${offset} s`);
  return advice;
}
