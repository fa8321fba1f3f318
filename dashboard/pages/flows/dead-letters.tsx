import { RotateCw, Trash2 } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { Button } from "../../ui/button.tsx";
import { confirm } from "../../ui/dialog.tsx";
import { exact, payloadText } from "../../ui/format.ts";
import { Problem } from "../../ui/problem.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { perform } from "../../ui/toast.tsx";
import { type Flow, flowPath, isActive, refreshMilliseconds } from "./flow-list.ts";
import { MessageList } from "./message-list.tsx";
import { texts } from "./texts.ts";

type List = { readonly items: readonly ApiSchemas["DeadLetter"][] };

/** The oldest dead letters of a flow. The buttons act on exactly these. */
export function DeadLetters({ flow, onChange }: { flow: Flow; onChange: () => void }) {
  const [labels, common] = [texts(), commonTexts()];
  const path = `${flowPath(flow.name)}/dead-letters`;
  const { data, problem, refresh } = usePoll(() => call<List>(path), refreshMilliseconds);
  const letters = data?.items ?? [];
  const change = async (suffix: "" | "/retry", done: (count: number) => string): Promise<void> => {
    const request = call<{ messages: number }>(
      `${path}${suffix}?count=${letters.length}`,
      suffix === "" ? "DELETE" : "POST",
    );
    await perform(request, ({ messages }) => done(messages));
    refresh();
    onChange();
  };
  const remove = async (): Promise<void> => {
    const question = { title: labels.reallyDelete, message: labels.notRecoverable, action: common.delete };
    if (await confirm(question)) await change("", labels.removed);
  };
  if (letters.length === 0) return <Problem text={problem} />;
  const count = letters.length < flow.deadLetters ? `${letters.length} / ${exact(flow.deadLetters)}` : letters.length;
  return (
    <section class="flows-section" aria-label={labels.deadLetters}>
      <div class="actions">
        <h3 class="spacer">
          {labels.deadLetters} ({count})
        </h3>
        {isActive(flow) && (
          <Button size="small" icon={RotateCw} onClick={() => change("/retry", labels.retried)}>
            {common.retry}
          </Button>
        )}
        <Button size="small" variant="danger" icon={Trash2} onClick={() => void remove()}>
          {common.delete}
        </Button>
      </div>
      <Problem text={problem} />
      <MessageList
        label={labels.deadLetters}
        messages={letters.map((letter) => ({ ...letter, payload: payloadText(letter.payload) }))}
      />
    </section>
  );
}
