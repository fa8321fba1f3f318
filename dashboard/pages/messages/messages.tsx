import { useState } from "preact/hooks";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { call, inTenant, mayOperate } from "../../api/client.ts";
import { fieldsOf } from "../../ui/form.ts";
import { texts } from "./texts.ts";
import { Trace } from "./trace.tsx";

type Outcome = "matched" | "unmatched" | "refused";

/** The Messages page: publishes messages and shows live traffic. */
export function Messages() {
  const labels = texts();
  const [watched, setWatched] = useState<string | null>(null);
  if (!mayOperate()) return <p class="card quiet">{labels.needsOperator}</p>;
  return (
    <>
      <Publish />
      <form class="card" onSubmit={(event) => setWatched(fieldsOf(event)["filter"] ?? null)}>
        <h2>{labels.watchTopics}</h2>
        <div class="row">
          <label>
            {labels.filter}
            <input name="filter" required defaultValue="#" aria-describedby="watch-help" />
          </label>
          <button type="submit">{labels.show}</button>
        </div>
        <p id="watch-help" class="quiet">
          {labels.filterHelp}
        </p>
      </form>
      {watched !== null && (
        <Trace key={watched} of={{ topic: watched }} title={watched} onClose={() => setWatched(null)} />
      )}
    </>
  );
}

function Publish() {
  const labels = texts();
  const [answer, problem, ask] = useRequest<Outcome>();
  const publish = async (event: SubmitEvent): Promise<Outcome> => {
    const { topic, payload, qos, retain } = fieldsOf(event);
    const message = { topic, payload, qos: Number(qos), retain: retain !== undefined };
    const { items } = await call<{ items: { outcome: Outcome }[] }>(inTenant("messages"), "POST", [message]);
    return items[0]?.outcome ?? "refused";
  };
  return (
    <form class="card" onSubmit={(event) => ask(publish(event))}>
      <h2>{labels.publish}</h2>
      <label>
        {labels.topic}
        <input name="topic" required />
      </label>
      <label>
        {labels.payload}
        <textarea name="payload" rows={4} />
      </label>
      <div class="row">
        <label>
          QoS
          <select name="qos">
            <option>0</option>
            <option>1</option>
            <option>2</option>
          </select>
        </label>
        <label class="check">
          <input type="checkbox" name="retain" /> {labels.retain}
        </label>
        <button type="submit">{labels.publish}</button>
      </div>
      <Problem text={problem} />
      <p role="status">{answer !== null && labels[answer]}</p>
    </form>
  );
}
