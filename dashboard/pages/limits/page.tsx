import { Gauge, Pencil, Plus, Trash2 } from "lucide-preact";
import { useState } from "preact/hooks";
import { call, mayOperate, type Page, withTenant } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { Badge } from "../../ui/badge.tsx";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { Code } from "../../ui/code.tsx";
import { confirm } from "../../ui/dialog.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { bytes, duration, perSecond } from "../../ui/format.ts";
import { PageHeader } from "../../ui/page-header.tsx";
import { Problem } from "../../ui/problem.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { perform } from "../../ui/toast.tsx";
import { LimitForm } from "./limit-form.tsx";
import "./limits.css";
import { pathOf, type RateLimits, rates } from "./rate-limits.ts";
import { texts } from "./texts.ts";

interface ConfiguredRate {
  readonly key: string;
  readonly perSecond: number;
}

type RateList = Page<RateLimits> & { readonly configured?: readonly ConfiguredRate[] };

const refreshMilliseconds = 3000;

/** The Limits page: rate limits and their current throttling. */
export function LimitsPage() {
  const labels = texts();
  const { data, problem, refresh } = usePoll(() => call<RateList>("rates"), refreshMilliseconds);
  const [form, setForm] = useState<{ readonly edited: RateLimits | null } | null>(null);
  const remove = async (limits: RateLimits): Promise<void> => {
    const name = nameOf(limits);
    if (!(await confirm({ title: labels.reallyRemove(name), message: labels.removeHelp, action: labels.remove })))
      return;
    if (await perform(call(pathOf(limits), "DELETE"), labels.removed(name))) refresh();
  };
  const buttons = (limits: RateLimits) => (
    <>
      <Button
        size="small"
        icon={Pencil}
        label={labels.edit(nameOf(limits))}
        onClick={() => setForm({ edited: limits })}
      />
      {limits.isSet && (
        <Button
          variant="danger"
          size="small"
          icon={Trash2}
          label={`${labels.remove} ${nameOf(limits)}`}
          onClick={() => remove(limits)}
        />
      )}
    </>
  );
  const columns: Column<RateLimits>[] = [
    { key: "name", title: labels.name, kind: "name", cell: (limits) => <Target limits={limits} /> },
    {
      key: "scope",
      title: labels.scope,
      isSecondary: true,
      cell: ({ scope }) => <span class="nowrap">{labels.scopes[scope]}</span>,
    },
    { key: "state", title: labels.state, cell: (limits) => <State limits={limits} /> },
    ...rates.map((rate): Column<RateLimits> => ({
      key: rate,
      title: labels[rate],
      kind: "number",
      isSecondary: true,
      cell: (limits) => rateText(rate, limits[rate] ?? 0),
    })),
  ];
  if (mayOperate()) columns.push({ key: "actions", title: commonTexts().actions, kind: "actions", cell: buttons });
  const add = mayOperate() && (
    <Button variant="primary" icon={Plus} onClick={() => setForm({ edited: null })}>
      {labels.add}
    </Button>
  );
  const empty = (
    <EmptyState icon={Gauge} title={data?.configured === undefined ? labels.noRateLimits : labels.noneThrottled}>
      {labels.noRateLimitsHelp}
    </EmptyState>
  );
  return (
    <>
      <PageHeader title={labels.limits} description={labels.description} actions={add} />
      <Problem text={problem} />
      {(data !== null || problem === null) && (
        <Card isFlush>
          <Table label={labels.limits} columns={columns} rows={data?.items ?? null} rowKey={pathOf} empty={empty} />
        </Card>
      )}
      {data?.configured !== undefined && <ConfiguredRates rows={data.configured} />}
      {form !== null && (
        <LimitForm edited={form.edited} existing={data?.items ?? []} onSaved={refresh} onClose={() => setForm(null)} />
      )}
    </>
  );
}

function ConfiguredRates({ rows }: { rows: readonly ConfiguredRate[] }) {
  const labels = texts();
  const columns: Column<ConfiguredRate>[] = [
    { key: "key", title: labels.configured, kind: "name", cell: ({ key }) => <Code>{key}</Code> },
    {
      key: "limit",
      title: labels.limit,
      kind: "number",
      cell: (row) => rateText(/bytes\w*$/.test(row.key) ? "bytesIn" : "messagesIn", row.perSecond),
    },
  ];
  return (
    <Card isFlush>
      <Table label={labels.configured} columns={columns} rows={rows} rowKey={({ key }) => key} empty={null} />
    </Card>
  );
}

function nameOf({ name, tenant }: RateLimits): string {
  return withTenant(name, tenant);
}

function rateText(rate: (typeof rates)[number], value: number): string {
  if (value === 0) return "–";
  return rate.startsWith("bytes") ? `${bytes(value)}${commonTexts().perSecond}` : perSecond(value);
}

function Target({ limits }: { limits: RateLimits }) {
  const name = <Code>{nameOf(limits)}</Code>;
  return limits.scope === "client" ? <a href={links.client(limits.name, limits.tenant)}>{name}</a> : name;
}

function State({ limits }: { limits: RateLimits }) {
  const { scope, heldBackMilliseconds, isSet } = limits;
  const labels = texts();
  const isThrottled = heldBackMilliseconds > 0;
  return (
    <div class="actions">
      <Badge tone={isThrottled ? "warning" : "success"} hasDot>
        {isThrottled ? labels.throttled(duration(heldBackMilliseconds / 1000)) : labels.withinLimit}
      </Badge>
      {!isSet && <Badge>{labels.inConfiguration}</Badge>}
      <div class="limits-summary">
        <p>{labels.scopes[scope]}</p>
        {rates
          .filter((rate) => (limits[rate] ?? 0) > 0)
          .map((rate) => (
            <p key={rate}>
              {labels[rate]} {rateText(rate, limits[rate] ?? 0)}
            </p>
          ))}
      </div>
    </div>
  );
}
