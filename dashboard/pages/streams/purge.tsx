import { Eraser } from "lucide-preact";
import { useState } from "preact/hooks";
import { call } from "../../api/client.ts";
import { type Failure, failureOf } from "../../api/request.ts";
import { Button } from "../../ui/button.tsx";
import { Dialog } from "../../ui/dialog.tsx";
import { Field } from "../../ui/field.tsx";
import { exact } from "../../ui/format.ts";
import { Problem } from "../../ui/problem.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { toast } from "../../ui/toast.tsx";
import { type Destination, pathOf } from "./listing.ts";
import { texts } from "./texts.ts";

interface PurgeProps {
  readonly item: Destination;
  readonly onChange: () => void;
}

/** A button that opens the dialog for purging a stream or queue. */
export function Purge(props: PurgeProps) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button variant="danger" icon={Eraser} onClick={() => setOpen(true)}>
        {texts().purge}
      </Button>
      {isOpen && <PurgeDialog {...props} onClose={() => setOpen(false)} />}
    </>
  );
}

function PurgeDialog({ item, onChange, onClose }: PurgeProps & { readonly onClose: () => void }) {
  const labels = texts();
  const [filter, setFilter] = useState("");
  const [failure, setFailure] = useState<Failure | null>(null);
  const run = async (): Promise<void> => {
    try {
      toast(await purge(item, filter === "" ? {} : { filter }));
      onClose();
    } catch (error) {
      setFailure(failureOf(error));
    }
    onChange();
  };
  // The dialog is not a form, so that Enter in the empty field does not delete everything.
  const actions = (
    <>
      <Button onClick={onClose}>{commonTexts().cancel}</Button>
      <Button variant="danger" class="solid" onClick={run}>
        {labels.purge}
      </Button>
    </>
  );
  return (
    <Dialog title={labels.purgeTitle(item.name)} size="small" actions={actions} onClose={onClose}>
      <Field label={labels.filter} help={labels.purgeHelp}>
        <input
          class="mono"
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
          value={filter}
          onInput={({ currentTarget }) => setFilter(currentTarget.value)}
        />
      </Field>
      <Problem text={failure} />
    </Dialog>
  );
}

/** Deletes messages, which can take several requests. Returns the text that reports their number. */
export async function purge(item: Destination, selection: Record<string, string>): Promise<string> {
  type Batch = { readonly messages: number; readonly next?: string | null; readonly countIncomplete?: true };
  const [labels, query] = [texts(), new URLSearchParams(selection)];
  for (let count = 0; ;) {
    const { messages, next = null, countIncomplete } = await call<Batch>(pathOf(item, `/messages?${query}`), "DELETE");
    count += messages;
    if (next === null) return labels.deleted(labels.messageCount(exact(count) + (countIncomplete ? "+" : ""), count));
    query.set("after", next);
  }
}
