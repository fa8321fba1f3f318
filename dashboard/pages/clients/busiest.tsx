import { Activity } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, withTenant } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { hrefWith, queryParameter } from "../../app/router.ts";
import { Code } from "../../ui/code.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { bytes, perSecond } from "../../ui/format.ts";
import { Problem } from "../../ui/problem.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { Tabs } from "../../ui/tabs.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { type ClientName, detailsHref, keyOf, openedKey } from "./client-name.ts";
import { texts } from "./texts.ts";

type Row = ClientName & { readonly count: number };

const measures = ["messagesIn", "bytesIn", "messagesOut", "bytesOut"] as const;
const sampleSeconds = 2;

/** The clients with the highest rates. The broker counts only while a request is open. */
export function Busiest() {
  const labels = texts();
  const by = measures.find((name) => name === queryParameter("by")) ?? "messagesIn";
  const path = inTenant(`top?by=${by}&seconds=${sampleSeconds}&limit=25`);
  const { data, problem } = usePoll(() => call<ApiSchemas["TopTalkers"]>(path), 3000, [path]);
  const rows = data?.clients.map(({ name, ...rest }): Row => ({ clientId: name, ...rest })) ?? null;
  const total = rows?.reduce((sum, { count }) => sum + count, 0) ?? 0;
  const rateOf = ({ count }: Row): string =>
    by.startsWith("bytes") ? bytes(count / sampleSeconds) + commonTexts().perSecond : perSecond(count / sampleSeconds);
  const columns: readonly Column<Row>[] = [
    {
      key: "name",
      title: labels.clientId,
      kind: "name",
      cell: (row) => <Code>{withTenant(row.clientId, row.tenant)}</Code>,
    },
    {
      key: "share",
      title: labels.share,
      isSecondary: true,
      cell: ({ count }) => <progress class="clients-share" aria-label={labels.share} max={total} value={count} />,
    },
    { key: "rate", title: labels[by], kind: "number", cell: rateOf },
  ];
  const tabs = measures.map((key) => ({ key, title: labels[key], href: hrefWith({ by: key }) }));
  return (
    <>
      <div class="toolbar">
        <Tabs label={labels.measure} variant="segmented" tabs={tabs} current={by} />
      </div>
      <Problem text={problem} />
      <Table
        label={labels.view.busiest}
        columns={columns}
        rows={rows}
        rowKey={keyOf}
        rowHref={(row) => detailsHref(row)}
        activeKey={openedKey()}
        empty={<EmptyState icon={Activity} title={labels.none.busiest} />}
      />
    </>
  );
}
