import { useState } from "preact/hooks";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { call } from "../../api/client.ts";
import { texts } from "./texts.ts";

interface OrphanedQueueProps {
  readonly flow: string;
  /** Names of the flows that can receive the messages. */
  readonly targets: readonly string[];
  readonly onChange: () => void;
}

/** Controls that move or delete the orphaned queue of a flow. */
export function OrphanedQueue({ flow, targets, onChange }: OrphanedQueueProps) {
  const labels = texts();
  const [, problem, ask] = useRequest<void>();
  const [chosen, setChosen] = useState("");
  const to = targets.includes(chosen) ? chosen : "";
  const path = `flows/${encodeURIComponent(flow)}`;
  return (
    <section class="card">
      <h2>
        {labels.orphanedQueue}: {flow}
      </h2>
      <p class="quiet">{labels.orphanedQueueHelp}</p>
      <Problem text={problem} />
      <div class="row">
        <select
          aria-label={`${labels.targetFlow} ${flow}`}
          value={to}
          onChange={(event) => setChosen(event.currentTarget.value)}
        >
          <option value="">{labels.targetFlow}</option>
          {targets.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <button
          type="button"
          aria-label={`${labels.moveQueue} ${flow}`}
          disabled={to === ""}
          onClick={() => ask(call(`${path}/move`, "POST", { to }).then(onChange))}
        >
          {labels.moveQueue}
        </button>
        <button
          type="button"
          aria-label={`${labels.deleteQueue} ${flow}`}
          onClick={() => {
            if (confirm(labels.reallyDelete)) ask(call(path, "DELETE").then(onChange));
          }}
        >
          {labels.deleteQueue}
        </button>
      </div>
    </section>
  );
}
