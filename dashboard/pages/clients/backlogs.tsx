import { CircleCheck } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, type Page, withTenant } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { Code } from "../../ui/code.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { short } from "../../ui/format.ts";
import { Notice, Problem } from "../../ui/problem.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { texts } from "./texts.ts";

type Row = ApiSchemas["GroupBacklog"];

const nameOf = ({ filter, tenant }: Row): string => withTenant(filter, tenant);

/** The shared subscriptions whose messages wait for a member. */
export function Backlogs() {
  const labels = texts();
  const { data, problem } = usePoll(() => call<Page<Row>>(inTenant("group-backlogs")), 3000);
  const columns: readonly Column<Row>[] = [
    { key: "name", title: labels.backlog.group, kind: "name", cell: (row) => <Code>{nameOf(row)}</Code> },
    { key: "queued", title: labels.backlog.waiting, kind: "number", cell: (row) => short(row.queuedMessages) },
    {
      key: "members",
      title: labels.backlog.members,
      kind: "number",
      isSecondary: true,
      cell: (row) => `${row.connectedMembers} / ${row.members}`,
    },
  ];
  return (
    <>
      <Problem text={problem} />
      {data?.incomplete === true && <Notice tone="warning">{labels.incomplete}</Notice>}
      <Table
        label={labels.view.backlogs}
        columns={columns}
        rows={data?.items ?? null}
        rowKey={nameOf}
        empty={<EmptyState icon={CircleCheck} title={labels.none.backlogs} />}
      />
    </>
  );
}
