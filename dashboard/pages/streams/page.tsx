import { History, ListOrdered, Plus } from "lucide-preact";
import { useState } from "preact/hooks";
import { mayAdminister, selectedTenant, withTenant } from "../../api/client.ts";
import { links } from "../../app/links.ts";
import { navigate, route } from "../../app/router.ts";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { Code } from "../../ui/code.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { bytes, short } from "../../ui/format.ts";
import { PageHeader } from "../../ui/page-header.tsx";
import { Notice, Problem } from "../../ui/problem.tsx";
import { DetailPane, SplitView } from "../../ui/split-view.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { pageTenant } from "../messages/page-tenant.ts";
import { rateText } from "../rules/rule-list.ts";
import { Count, limitsOf, SourceBadge } from "./cells.tsx";
import { DestinationPane } from "./destination-pane.tsx";
import { type Destination, keyOf, type Kind, linkTo, type Queue, type Stream, useListing } from "./listing.ts";
import { SettingsDialog } from "./settings-dialog.tsx";
import "./streams.css";
import { texts } from "./texts.ts";

const close = (): void => navigate(links.streams());

/** The Streams and queues page. `#/streams/NAME` shows a stream, and `#/queues/NAME` a queue. */
export function StreamsPage() {
  const labels = texts();
  const { data, problem, refresh } = useListing();
  const [creating, setCreating] = useState<Kind | null>(null);
  const [name] = route.value.segments;
  const kind = route.value.page === "queues" ? "queue" : "stream";
  const activeKey = name === undefined ? null : keyOf({ kind, name, tenant: pageTenant() ?? undefined });
  const active = data && [...data.streams, ...data.queues].find((item) => keyOf(item) === activeKey);
  const missing = name !== undefined && active === undefined && (
    <DetailPane title={name} onClose={close}>
      <EmptyState title={labels[kind].notFound} />
    </DetailPane>
  );
  const pane = active && <DestinationPane key={activeKey} item={active} onChange={refresh} onClose={close} />;
  const list = <Item extends Destination>(of: Kind, columns: Column<Item>[], rows: readonly Item[] | null) => {
    const create = (
      <Button icon={Plus} onClick={() => setCreating(of)}>
        {labels[of].create}
      </Button>
    );
    return (
      <Card isFlush title={labels[of].title} actions={mayAdminister() ? create : undefined}>
        <Table
          label={labels[of].title}
          {...{ columns, rows, activeKey }}
          rowKey={keyOf}
          rowHref={linkTo}
          empty={
            <EmptyState icon={of === "stream" ? History : ListOrdered} title={labels[of].none}>
              {labels[of].purpose}
            </EmptyState>
          }
        />
      </Card>
    );
  };
  return (
    <>
      <PageHeader title={labels.title} description={labels.description} subject={name} />
      <Problem text={problem} />
      {data?.incomplete === true && <Notice tone="warning">{labels.incomplete}</Notice>}
      {(data !== null || problem === null) && (
        <SplitView detail={pane ?? missing} wider="detail">
          <div class="stack">
            {list("stream", streamColumns(), data?.streams ?? null)}
            {list("queue", queueColumns(), data?.queues ?? null)}
          </div>
        </SplitView>
      )}
      {creating !== null && (
        <SettingsDialog
          kind={creating}
          tenant={selectedTenant.value ?? undefined}
          onSaved={refresh}
          onClose={() => setCreating(null)}
        />
      )}
    </>
  );
}

function streamColumns(): Column<Stream>[] {
  const labels = texts();
  return columnsAround<Stream>([
    { key: "messages", title: labels.messages, kind: "number", isSecondary: true, cell: (one) => short(one.messages) },
    { key: "size", title: labels.size, kind: "number", cell: (one) => bytes(one.bytes) },
    { key: "rate", title: labels.rate, kind: "number", cell: (one) => rateText(one.rate) },
    { key: "readers", title: labels.readers, kind: "number", isSecondary: true, cell: (one) => short(one.readers) },
    { key: "lag", title: labels.lagMax, kind: "number", cell: (one) => (one.readers === 0 ? "–" : short(one.lagMax)) },
  ]);
}

function queueColumns(): Column<Queue>[] {
  const labels = texts();
  return columnsAround<Queue>([
    { key: "waiting", title: labels.waiting, kind: "number", cell: (one) => short(one.waiting) },
    { key: "inflight", title: labels.inflight, kind: "number", isSecondary: true, cell: (one) => short(one.inflight) },
    { key: "size", title: labels.size, kind: "number", isSecondary: true, cell: (one) => bytes(one.bytes) },
    { key: "rate", title: labels.rate, kind: "number", cell: (one) => rateText(one.rate) },
    { key: "workers", title: labels.workers, kind: "number", isSecondary: true, cell: (one) => short(one.workers) },
    { key: "dead", title: labels.deadLetters, kind: "number", cell: (one) => <Count value={one.deadLetters} /> },
  ]);
}

/** Adds the columns that streams and queues share. */
function columnsAround<Item extends Destination>(figures: readonly Column<Item>[]): Column<Item>[] {
  const labels = texts();
  const filter = (item: Item) => (
    <div class="streams-clipped">
      <Code isTruncated>{item.filter}</Code>
    </div>
  );
  return [
    { key: "name", title: labels.name, kind: "name", cell: (item) => withTenant(item.name, item.tenant) },
    { key: "filter", title: labels.filter, isSecondary: true, cell: filter },
    ...figures,
    { key: "limits", title: labels.limits, isSecondary: true, cell: limitsOf },
    { key: "source", title: labels.source, isSecondary: true, cell: (item) => <SourceBadge item={item} /> },
  ];
}
