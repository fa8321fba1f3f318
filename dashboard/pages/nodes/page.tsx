import { Network, Plus } from "lucide-preact";
import { useState } from "preact/hooks";
import { mayAdminister } from "../../api/client.ts";
import { type Node, useNode } from "../../api/node.ts";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { Code } from "../../ui/code.tsx";
import { EmptyState, Loading } from "../../ui/empty-state.tsx";
import { dateTime, exact } from "../../ui/format.ts";
import { KeyValues } from "../../ui/key-values.tsx";
import { PageHeader } from "../../ui/page-header.tsx";
import { Problem } from "../../ui/problem.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { AddNode } from "./add-node.tsx";
import { ClusterMembers } from "./cluster-members.tsx";
import "./nodes.css";
import { texts } from "./texts.ts";

/** The Nodes page: the members of the cluster, and the node that serves the dashboard. */
export function NodesPage() {
  const labels = texts();
  const [node, problem] = useNode();
  const [isAdding, setAdding] = useState(false);
  const isCluster = node?.features.includes("cluster") === true;
  const add = isCluster && mayAdminister() && (
    <Button variant="primary" icon={Plus} onClick={() => setAdding(true)}>
      {labels.join}
    </Button>
  );
  return (
    <>
      <PageHeader title={labels.nodes} description={labels.description} actions={add} />
      <Problem text={problem} />
      {node === null && problem === null && <Loading />}
      {isCluster && <ClusterMembers />}
      {node !== null && <ThisNode node={node} />}
      {node !== null && !isCluster && (
        <Card>
          <EmptyState icon={Network} title={labels.noCluster}>
            {labels.noClusterHelp}
          </EmptyState>
        </Card>
      )}
      {isAdding && <AddNode onClose={() => setAdding(false)} />}
    </>
  );
}

function ThisNode({ node }: { node: Node }) {
  const labels = texts();
  const [startTime] = useState(Date.now() - node.uptimeSeconds * 1000);
  const columns: Column<Node["listeners"][number]>[] = [
    { key: "name", title: labels.listener, kind: "name", cell: ({ name }) => name },
    { key: "address", title: labels.address, cell: ({ address }) => <Code>{address}</Code> },
  ];
  return (
    <div class="columns nodes-cards">
      <Card title={labels.thisNode}>
        <KeyValues
          items={[
            [labels.nodeId, <Code key="id">{node.nodeId}</Code>],
            [labels.version, node.version],
            [labels.started, dateTime(startTime)],
            [labels.shards, exact(node.shards)],
            [labels.transport, node.transport],
          ]}
        />
      </Card>
      <Card title={labels.listeners} isFlush>
        <Table label={labels.listeners} columns={columns} rows={node.listeners} rowKey={({ name }) => name} />
      </Card>
    </div>
  );
}
