import { CircleHelp, ListTree, Pause, Play, SearchX, Trash2 } from "lucide-preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, isLimitedToTenant, mayOperate, selectedTenant } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { hrefWith, navigate, queryParameter, route, setQuery } from "../../app/router.ts";
import { Button, LinkButton } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { useDebounced } from "../../ui/debounce.ts";
import { Downloads } from "../../ui/downloads.tsx";
import { EmptyState, Loading } from "../../ui/empty-state.tsx";
import { Checkbox, SearchInput } from "../../ui/field.tsx";
import { dateTime, exact, perSecond } from "../../ui/format.ts";
import { PageHeader } from "../../ui/page-header.tsx";
import { Notice, Problem } from "../../ui/problem.tsx";
import { SplitView } from "../../ui/split-view.tsx";
import { usePageTenant } from "../messages/page-tenant.ts";
import { isTopicFilter } from "../messages/topic-filter.ts";
import { deleteRetained } from "./delete-retained.ts";
import { formatPlots } from "./plot-list.ts";
import { texts } from "./texts.ts";
import { ExplorerContext, Recordings } from "./topic-history.ts";
import { TopicPane } from "./topic-pane.tsx";
import { openPlots, TopicPlots } from "./topic-plots.tsx";
import { TopicTree } from "./topic-tree.tsx";
import "./topics.css";
import { type Search, useTree } from "./tree-state.ts";

/** The topic explorer: a live tree of topics, and the details of the selected topic. */
export function TopicsPage() {
  const labels = texts();
  const tenant = usePageTenant();
  const { segments } = route.value;
  // The empty first level of `/a` cannot be a path segment. A URL that was typed by hand may have plain slashes.
  const selected = segments.length > 0 ? segments.join("/") : queryParameter("level") === "empty" ? "" : null;
  return (
    <>
      <PageHeader
        title={labels.topics}
        subject={selected ?? undefined}
        actions={
          <LinkButton icon={CircleHelp} href={links.messages({ topic: selected, tenant })}>
            {labels.whyNot}
          </LinkButton>
        }
      />
      <Explorer key={tenant} tenant={tenant} selected={selected} />
    </>
  );
}

/** The plots stay open. */
function select(topic: string | null, previous: string | null): void {
  const plot = formatPlots(openPlots(previous));
  const changes = { plot, field: null, stream: null, decode: null, level: topic === "" ? "empty" : null };
  navigate(hrefWith(changes, topic === null || topic === "" ? [] : [topic]));
}

function Explorer({ tenant, selected }: { tenant: string | null; selected: string | null }) {
  const labels = texts();
  const [isPaused, setPaused] = useState(false);
  const recordings = useMemo(() => new Recordings(tenant), []);
  const shared = useMemo(() => ({ recordings, isPaused }), [isPaused]);
  const filter = useDebounced(queryParameter("filter"));
  const text = useDebounced(queryParameter("q"));
  const isInPayloads = mayOperate() && queryParameter("payloads") === "1";
  const isRetainedOnly = queryParameter("retained") === "1";
  const isValid = filter === "" || isTopicFilter(filter);
  const search: Search = {
    ...(filter !== "" && isValid ? { filter } : {}),
    ...(text === "" ? {} : { text }),
    ...(text !== "" && isInPayloads ? { payloads: true } : {}),
    ...(isRetainedOnly ? { retained: true } : {}),
  };
  const isFlat = Object.keys(search).length > 0;
  const state = useTree(tenant, search, isPaused);
  const { tree, problem } = state;
  // After the pane closes, a narrow screen returns to the row of the last topic.
  const lastSelected = useRef(selected);
  const chosen = useRef<string | null>(null);
  useEffect(() => {
    const topic = selected ?? (matchMedia("(width >= 64rem)").matches ? null : lastSelected.current);
    lastSelected.current = selected;
    // A row that the user has just chosen is already in view.
    if (topic !== null && topic !== chosen.current) state.reveal(topic);
    chosen.current = null;
  }, [selected, isFlat]);
  const choose = (topic: string): void => {
    if (topic === selected) return;
    chosen.current = topic;
    select(topic, selected);
  };
  const pane = selected !== null && (
    <TopicPane
      key={selected}
      topic={selected}
      tenant={tenant}
      isPaused={isPaused}
      onClose={() => select(null, selected)}
    />
  );
  const download = new URLSearchParams({ filter: search.filter ?? "#", payloads: String(mayOperate()) });
  return (
    <ExplorerContext.Provider value={shared}>
      <SplitView detail={pane}>
        {selected === null && mayOperate() && openPlots(null).length > 0 && (
          <Card>
            <TopicPlots selected={null} />
          </Card>
        )}
        <Card isFlush class="topics-card">
          <div class="toolbar">
            <SearchFields isInPayloads={isInPayloads} />
            <Checkbox
              label={labels.retainedOnly}
              checked={isRetainedOnly}
              onChange={(isChecked) => setQuery({ retained: isChecked ? 1 : null })}
            />
            <Button icon={isPaused ? Play : Pause} isPressed={isPaused} onClick={() => setPaused(!isPaused)}>
              {isPaused ? labels.resume : labels.pause}
            </Button>
            {search.filter !== undefined && mayOperate() && (
              <Button variant="danger" icon={Trash2} onClick={() => deleteRetained(filter, tenant).then(state.refresh)}>
                {labels.deleteMatching}
              </Button>
            )}
          </div>
          {!isValid && (
            <Notice tone="danger" role="alert">
              {labels.invalidFilter}
            </Notice>
          )}
          <Problem text={problem} />
          <Tenants tenant={tenant} />
          {state.resumedAt !== null && <Notice tone="warning">{labels.resumed(dateTime(state.resumedAt))}</Notice>}
          {tree !== null && <Limitations status={tree.status} />}
          {tree === null && problem === null && <Loading />}
          {tree?.total === 0 && !tree.status.loading && (
            <EmptyState icon={isFlat ? SearchX : ListTree} title={isFlat ? labels.noMatches : labels.noTopics}>
              {isFlat ? labels.searchHelp : labels.noTopicsHelp}
            </EmptyState>
          )}
          {isValid && (
            <TopicTree
              key={JSON.stringify(search)}
              state={state}
              isFlat={isFlat}
              selected={selected}
              onSelect={choose}
            />
          )}
          {tree !== null && (
            <div class="toolbar quiet topics-summary">
              <span class="spacer">
                {isFlat && `${labels.matches(exact(tree.total))} `}
                {labels.counts(exact(tree.topics), tree.topics, exact(tree.retained))} · {perSecond(tree.rate)}
                {isPaused && ` · ${labels.paused}`}
              </span>
              {isRetainedOnly && text === "" && <Downloads path={inTenant(`retained?${download}`, tenant ?? "")} />}
            </div>
          )}
        </Card>
      </SplitView>
    </ExplorerContext.Provider>
  );
}

/** The search box. Text with a wildcard is a topic filter, except in a search of the payloads. */
function SearchFields({ isInPayloads }: { isInPayloads: boolean }) {
  const labels = texts();
  const typed = queryParameter("filter") || queryParameter("q");
  const queryOf = (value: string, payloads: boolean) => ({
    ...(!payloads && /[#+]/.test(value) ? { filter: value, q: null } : { filter: null, q: value }),
    payloads: payloads ? 1 : null,
  });
  return (
    <>
      <SearchInput
        label={isInPayloads ? labels.searchPayloads : labels.search}
        value={typed}
        onInput={(value) => setQuery(queryOf(value, isInPayloads), { replace: true })}
      />
      {mayOperate() && (
        <Checkbox
          label={labels.inPayloads}
          checked={isInPayloads}
          onChange={(isChecked) => setQuery(queryOf(typed, isChecked))}
        />
      )}
    </>
  );
}

/** States every reason why the tree may differ from the broker's state. */
function Limitations({ status }: { status: ApiSchemas["TopicTree"]["status"] }) {
  const labels = texts();
  return (
    <>
      {status.loading && <Notice role="status">{labels.loading}</Notice>}
      {status.full && <Notice tone="warning">{labels.full}</Notice>}
      {status.incomplete && <Notice tone="warning">{labels.incomplete}</Notice>}
      {status.missed > 0 && <Notice tone="warning">{labels.missed(exact(status.missed))}</Notice>}
      {status.backlog > 0 && <Notice>{labels.backlog(exact(status.backlog))}</Notice>}
    </>
  );
}

const tenantLinksMax = 20;

/** Each tenant has its own tree, so an account for the whole broker needs to know which tree it sees. */
function Tenants({ tenant }: { tenant: string | null }) {
  const labels = texts();
  const load = () => call<{ readonly items: readonly ApiSchemas["Tenant"][] }>("tenants");
  const names = usePoll(isLimitedToTenant() ? null : load, null).data?.items.map((item) => item.tenant) ?? [];
  if (names.length === 0 || (tenant !== null && tenant === selectedTenant.value)) return null;
  if (tenant !== null) return <Notice tone="neutral">{labels.ofTenant(tenant)}</Notice>;
  return (
    <Notice tone="neutral">
      <span class="toolbar">
        {labels.withoutTenant}
        {names.slice(0, tenantLinksMax).map((name) => (
          <a key={name} href={links.topics({ tenant: name })}>
            {name}
          </a>
        ))}
        {names.length > tenantLinksMax && "…"}
      </span>
    </Notice>
  );
}
