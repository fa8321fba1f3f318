import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, mayOperate } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { hrefWith, queryParameter, setQuery } from "../../app/router.ts";
import { Chart } from "../../charts/chart.tsx";
import { Button } from "../../ui/button.tsx";
import { Loading } from "../../ui/empty-state.tsx";
import { dateTime, duration, exact, measured } from "../../ui/format.ts";
import { Notice, Problem } from "../../ui/problem.tsx";
import { Tabs } from "../../ui/tabs.tsx";
import { matchesTopic } from "../messages/topic-filter.ts";
import { linkTo, type Listed, pathOf, refreshMilliseconds, tenantOf } from "../streams/listing.ts";
import { fieldName, wholePayload } from "./payload.ts";
import { type HistorySnapshot, StreamHistory, type StreamPage } from "./stream-history.ts";
import { texts } from "./texts.ts";

type Stream = ApiSchemas["Stream"] & { readonly kind: "stream" };

const ranges = new Map([
  ["1h", 3600],
  ["24h", 86_400],
  ["7d", 604_800],
  ["30d", 2_592_000],
]);

/** Returns the streams that cover a topic: active streams first, and among them the longest history. */
export async function streamsOf(topic: string, tenant: string | null): Promise<readonly Stream[]> {
  const { items } = await call<Listed<ApiSchemas["Stream"]>>(inTenant("streams", tenant));
  const rank = ({ source, oldestTime }: Stream): string => `${Number(source === "removed")} ${oldestTime ?? "z"}`;
  return items
    .filter((stream) => tenantOf(stream) === tenant)
    .filter(({ filter, extraFilters }) => [filter, ...extraFilters].some((each) => matchesTopic(each, topic)))
    .map((stream) => ({ ...stream, kind: "stream" as const }))
    .toSorted((one, other) => rank(one).localeCompare(rank(other)));
}

interface StreamPlotProps {
  readonly topic: string;
  /** The result of {@link streamsOf}. */
  readonly streams: readonly Stream[];
  readonly isPaused: boolean;
}

/** Plots a topic's history from a stream. The URL has the stream, the range and the field. */
export function StreamPlot({ topic, streams, isPaused }: StreamPlotProps) {
  const labels = texts();
  const stream = streams.find(({ name }) => name === queryParameter("stream")) ?? streams[0];
  if (stream === undefined) return null;
  const range = ranges.has(queryParameter("range")) ? queryParameter("range") : "1h";
  const tabs = Array.from(ranges, ([key, seconds]) => ({
    key,
    title: key === "24h" ? labels.stream.day : duration(seconds),
    href: hrefWith({ range: key }),
  }));
  return (
    <section class="topics-section topics-stream">
      <div class="toolbar">
        <h3 class="spacer">
          {labels.stream.title} <a href={linkTo(stream)}>{stream.name}</a>
        </h3>
        {streams.length > 1 && (
          <Choice parameter="stream" value={stream.name} options={streams.map(({ name }) => name)} />
        )}
        {mayOperate() && <Tabs label={labels.stream.range} variant="segmented" tabs={tabs} current={range} />}
      </div>
      {mayOperate() ? (
        <History {...{ topic, stream, isPaused }} seconds={ranges.get(range) ?? 0} />
      ) : (
        <p class="quiet">{labels.stream.needsOperator}</p>
      )}
    </section>
  );
}

interface HistoryProps extends Omit<StreamPlotProps, "streams"> {
  readonly stream: Stream;
  readonly seconds: number;
}

function History({ topic, stream, seconds, isPaused }: HistoryProps) {
  const labels = texts().stream;
  const field = queryParameter("field");
  const history = useMemo(() => {
    const request = (query: Readonly<Record<string, string>>): Promise<StreamPage> =>
      call(pathOf(stream, `/messages?${new URLSearchParams({ ...query, filter: topic })}`));
    return new StreamHistory({ seconds, field, request });
  }, [topic, stream, seconds, field]);
  const [isCatchingUp, setCatchingUp] = useState(false);
  const interval = isCatchingUp ? 0 : isPaused ? null : refreshMilliseconds;
  const { data, problem, refresh } = usePoll(() => history.read(), interval, [history]);
  useLayoutEffect(() => setCatchingUp(data?.phase === "loading" && problem === null), [data, problem]);
  // The choice stays in place, and keeps the focus, while another field loads.
  const [fields, setFields] = useState<readonly string[]>([]);
  useLayoutEffect(() => setFields((known) => data?.fields ?? known), [data]);
  const current = data?.field ?? field;
  const options = [...new Set([...fields, current])].filter((path) => path !== "");
  const resume = (): void => {
    history.resume();
    refresh();
  };
  const more = (
    <Button size="small" onClick={resume}>
      {labels.loadMore}
    </Button>
  );
  const oldest = stream.firstOffset > 0 && stream.oldestTime !== null ? Date.parse(stream.oldestTime) : 0;
  return (
    <>
      {options.length > 1 && <Choice parameter="field" value={current} options={options} nameOf={nameOf} />}
      <Problem text={problem} />
      {data === null ? problem === null && <Loading /> : <Values history={data} />}
      {data?.phase === "partial" && (
        <Notice tone="warning" role="status" action={more}>
          {labels.partial}
        </Notice>
      )}
      {data !== null && data.skipped > 0 && <Notice tone="warning">{labels.skipped(exact(data.skipped))}</Notice>}
      {oldest > Date.now() - seconds * 1000 && <p class="quiet">{labels.retention(dateTime(oldest))}</p>}
    </>
  );
}

function Values({ history: { phase, points, field, isBoolean, messages } }: { history: HistorySnapshot }) {
  const labels = texts();
  const [first, last] = [points[0], points.at(-1)];
  if (first === undefined || last === undefined) {
    if (phase === "loading") return <Loading />;
    if (messages > 0) return <p class="quiet">{labels.stream.noNumbers}</p>;
    return phase === "partial" ? null : <p class="quiet">{labels.stream.noMessages}</p>;
  }
  const values = points.map(({ value }) => value);
  const count = points.reduce((sum, point) => sum + point.count, 0);
  const notes = [
    `${dateTime(first.time * 1000)} – ${dateTime(last.time * 1000)}`,
    count > points.length && labels.stream.downsampled,
    phase === "loading" && labels.stream.loading,
  ];
  return (
    <>
      <Chart
        title={nameOf(field)}
        times={points.map(({ time }) => time)}
        lines={[{ label: nameOf(field), values }]}
        seconds={Math.max(10, last.time - first.time)}
        format={measured}
        isZeroBased={isBoolean}
        isStepped={isBoolean}
      />
      <p class="quiet">
        {labels.plotSummary(measured(last.value), measured(Math.min(...values)), measured(Math.max(...values)), count)}
        <br />
        {notes.filter((note) => note !== false).join(" · ")}
      </p>
    </>
  );
}

function nameOf(path: string): string {
  return path === wholePayload ? texts().wholeValue : fieldName(path).slice(0, 100);
}

interface ChoiceProps {
  readonly parameter: "stream" | "field";
  readonly value: string;
  readonly options: readonly string[];
  readonly nameOf?: (option: string) => string;
}

function Choice({ parameter, value, options, nameOf: titleOf = String }: ChoiceProps) {
  return (
    <select
      class="topics-format"
      aria-label={texts().stream[parameter]}
      value={value}
      onChange={({ currentTarget }) => setQuery({ [parameter]: currentTarget.value }, { replace: true })}
    >
      {options.map((option) => (
        <option key={option} value={option}>
          {titleOf(option)}
        </option>
      ))}
    </select>
  );
}
