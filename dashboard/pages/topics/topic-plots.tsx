import { queryParameter, setQuery } from "../../app/router.ts";
import { Problem } from "../../ui/problem.tsx";
import { FieldPlot } from "./field-plot.tsx";
import { formatPlots, parsePlots, type PlottedField, withoutPlot } from "./plot-list.ts";
import { useTopicHistory } from "./topic-history.ts";
import type { TopicHistory } from "./topic-recording.ts";

/** The plots in the URL. @param selected the selected topic */
export function openPlots(selected: string | null): readonly PlottedField[] {
  const decode = queryParameter("decode");
  return parsePlots(queryParameter("plot"), selected === null ? null : { topic: selected, decode });
}

export function setPlots(plots: readonly PlottedField[]): void {
  setQuery({ plot: formatPlots(plots) }, { replace: true });
}

/** The selected topic, whose pane already polls its messages. */
interface Selected {
  readonly topic: string;
  readonly history: TopicHistory;
}

/** All open plots, with those of the selected topic first. */
export function TopicPlots({ selected }: { selected: Selected | null }) {
  const plots = openPlots(selected?.topic ?? null);
  const isOwn = ({ topic, decode }: PlottedField): boolean =>
    topic === selected?.topic && decode === queryParameter("decode");
  const others = Map.groupBy(
    plots.filter((plot) => !isOwn(plot)),
    ({ topic, decode }) => JSON.stringify([topic, decode]),
  );
  const close = (plot: PlottedField): void => setPlots(withoutPlot(plots, plot));
  if (plots.length === 0) return null;
  return (
    <div class="topics-plots">
      {selected !== null &&
        plots
          .filter(isOwn)
          .map((plot) => (
            <FieldPlot
              key={plot.path}
              topic={null}
              path={plot.path}
              history={selected.history}
              onClose={() => close(plot)}
            />
          ))}
      {Array.from(others, ([key, fields]) => (
        <OtherTopic key={key} fields={fields} onClose={close} />
      ))}
    </div>
  );
}

/** @param fields of one topic */
function OtherTopic({ fields, onClose }: { fields: readonly PlottedField[]; onClose: (plot: PlottedField) => void }) {
  const { topic = "", decode = "" } = fields[0] ?? {};
  const { data, problem } = useTopicHistory(topic, decode);
  return (
    <>
      <Problem text={problem} />
      {fields.map((plot) => (
        <FieldPlot key={plot.path} topic={topic} path={plot.path} history={data} onClose={() => onClose(plot)} />
      ))}
    </>
  );
}
