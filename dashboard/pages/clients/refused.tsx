import { ShieldCheck } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, type Page, withTenant } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { queryParameter, setQuery } from "../../app/router.ts";
import { Code } from "../../ui/code.tsx";
import { useDebounced } from "../../ui/debounce.ts";
import { Downloads } from "../../ui/downloads.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { SearchInput } from "../../ui/field.tsx";
import { ago, dateTime, short } from "../../ui/format.ts";
import { Notice, Problem } from "../../ui/problem.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { detailsHref } from "./client-name.ts";
import { refusalText } from "./reasons.ts";
import { texts } from "./texts.ts";

type Row = ApiSchemas["RefusedClient"];

const shownMax = 200;

function keyOf({ tenant, clientId, userName, address, listener, reason }: Row): string {
  // The port differs with each attempt.
  return JSON.stringify([tenant, clientId, userName, address.replace(/:\d+$/, ""), listener, reason]);
}

function Name({ row: { clientId, tenant } }: { row: Row }) {
  if (!clientId) return <span class="quiet">{texts().noIdentifier}</span>;
  return (
    <a class="row-link" href={detailsHref({ clientId, tenant })}>
      <Code>{withTenant(clientId, tenant)}</Code>
    </a>
  );
}

/** The recently refused clients, with the reasons. */
export function Refused() {
  const labels = texts();
  const text = useDebounced(queryParameter("q")).trim();
  const path = inTenant(`refused-clients?${new URLSearchParams({ text })}`);
  const { data, problem } = usePoll(() => call<Page<Row>>(`${path}&limit=${shownMax}`), 3000, [path]);
  const columns: readonly Column<Row>[] = [
    { key: "name", title: labels.clientId, kind: "name", cell: (row) => <Name row={row} /> },
    { key: "reason", title: labels.reason, cell: ({ reasonCode, reason }) => refusalText(reasonCode, reason) },
    { key: "user", title: labels.user, isSecondary: true, cell: ({ userName }) => userName },
    {
      key: "address",
      title: labels.address,
      isSecondary: true,
      cell: ({ address }) => <span class="mono nowrap quiet">{address}</span>,
    },
    { key: "listener", title: labels.listener, isSecondary: true, cell: ({ listener }) => listener },
    {
      key: "attempts",
      title: labels.attempts,
      kind: "number",
      isSecondary: true,
      cell: ({ attempts }) => short(attempts),
    },
    {
      key: "last",
      title: labels.lastAttempt,
      kind: "number",
      cell: ({ lastAt }) => <span title={dateTime(lastAt)}>{ago(lastAt)}</span>,
    },
  ];
  const empty = <EmptyState icon={ShieldCheck} title={text === "" ? labels.none.refused : labels.noClients} />;
  return (
    <>
      <div class="toolbar">
        <SearchInput
          label={labels.searchClients}
          value={queryParameter("q")}
          onInput={(q) => setQuery({ q }, { replace: true })}
        />
        <span class="spacer" />
        <Downloads path={path} />
      </div>
      <Problem text={problem} />
      {data?.incomplete === true && <Notice tone="warning">{labels.incomplete}</Notice>}
      {data?.items.length === shownMax && <Notice tone="neutral">{labels.newestOnly(shownMax)}</Notice>}
      <Table label={labels.view.refused} columns={columns} rows={data?.items ?? null} rowKey={keyOf} empty={empty} />
    </>
  );
}
