import { CircleCheck } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { type Page, withTenant } from "../../api/client.ts";
import type { Poll } from "../../api/poll.ts";
import { Code } from "../../ui/code.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { ago, dateTime, short } from "../../ui/format.ts";
import { Notice, Problem } from "../../ui/problem.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { detailsHref, keyOf, openedKey } from "./client-name.ts";
import { texts } from "./texts.ts";

type Row = ApiSchemas["ClientConflict"];

/** The client identifiers that several devices use. */
export function Conflicts({ conflicts: { data, problem } }: { conflicts: Poll<Page<Row>> }) {
  const labels = texts();
  const columns: readonly Column<Row>[] = [
    {
      key: "name",
      title: labels.clientId,
      kind: "name",
      cell: (row) => <Code>{withTenant(row.clientId, row.tenant)}</Code>,
    },
    {
      key: "addresses",
      title: labels.addresses,
      cell: ({ addresses }) =>
        addresses.map((address) => (
          <div key={address} class="mono nowrap">
            {address}
          </div>
        )),
    },
    { key: "users", title: labels.user, isSecondary: true, cell: ({ userNames }) => userNames.join(", ") },
    {
      key: "takeovers",
      title: labels.takeovers,
      kind: "number",
      isSecondary: true,
      cell: ({ takeovers }) => short(takeovers),
    },
    {
      key: "last",
      title: labels.lastTakeover,
      kind: "number",
      isSecondary: true,
      cell: ({ lastAt }) => <span title={dateTime(lastAt)}>{ago(lastAt)}</span>,
    },
  ];
  return (
    <>
      <Problem text={problem} />
      {data?.incomplete === true && <Notice tone="warning">{labels.incomplete}</Notice>}
      <Table
        label={labels.view.conflicts}
        columns={columns}
        rows={data?.items ?? null}
        rowKey={keyOf}
        rowHref={(row) => detailsHref(row)}
        activeKey={openedKey()}
        empty={<EmptyState icon={CircleCheck} title={labels.none.conflicts} />}
      />
    </>
  );
}
