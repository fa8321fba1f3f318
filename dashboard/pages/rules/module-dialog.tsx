import { useState } from "preact/hooks";
import { call, putFile } from "../../api/client.ts";
import { type Failure, failureOf } from "../../api/request.ts";
import { Button } from "../../ui/button.tsx";
import { Dialog } from "../../ui/dialog.tsx";
import { Checkbox, Field } from "../../ui/field.tsx";
import { Problem } from "../../ui/problem.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { texts } from "./texts.ts";

/** Uploads the files of a form, creates their rule, and returns its name. */
async function createRule(form: FormData): Promise<string> {
  const name = form.get("name") as string;
  const values: Record<string, unknown> = { filter: form.get("filter"), ...(form.has("thread") && { thread: true }) };
  for (const option of ["wasm", "model", "data"]) {
    const file = form.get(option);
    if (!(file instanceof File) || file.name === "") continue;
    await putFile(`rules/${encodeURIComponent(name)}/files/${option}`, file);
    values[option] = `${name}.${option}`;
  }
  for (const option of ["input", "drop_unless", "set"]) {
    const text = (form.get(option) as string | null)?.trim() ?? "";
    if (text !== "") values[option] = expressionsIn(text);
  }
  await call("rules", "POST", { name, values });
  return name;
}

/** Lines of the form NAME=EXPRESSION become a map. Any other text is one expression. */
function expressionsIn(text: string): unknown {
  const lines = text.split(/\s*\n\s*/).map((line) => /^([^="'<>!]+?)\s*=(?!=)\s*(.*)$/.exec(line));
  return lines.every((line) => line !== null)
    ? Object.fromEntries(lines.map(([, name, value]) => [name, value]))
    : text;
}

/** The dialog that creates a rule from a WebAssembly module or an ONNX model. */
export function ModuleDialog({ isModel, onClose }: { isModel: boolean; onClose: (saved: string | null) => void }) {
  const [labels, common] = [texts(), commonTexts()];
  const [failure, setFailure] = useState<Failure | null>(null);
  const [isBusy, setBusy] = useState(false);
  const submit = async ({ currentTarget }: SubmitEvent): Promise<void> => {
    if (isBusy) return;
    setBusy(true);
    await createRule(new FormData(currentTarget as HTMLFormElement)).then(onClose, (error: unknown) =>
      setFailure(failureOf(error)),
    );
    setBusy(false);
  };
  const actions = (
    <>
      <Button onClick={() => onClose(null)}>{common.cancel}</Button>
      <Button type="submit" variant="primary" isBusy={isBusy}>
        {common.add}
      </Button>
    </>
  );
  return (
    <Dialog
      title={isModel ? labels.addModel : labels.addModule}
      actions={actions}
      onSubmit={submit}
      onClose={() => onClose(null)}
    >
      <Field label={labels.ruleName}>
        <input name="name" required autocomplete="off" />
      </Field>
      <Field label={labels.filter}>
        <input name="filter" required placeholder="plant/#" />
      </Field>
      {isModel ? <ModelFields /> : <ModuleFields />}
      <Problem text={failure} />
    </Dialog>
  );
}

function ModuleFields() {
  const labels = texts();
  return (
    <>
      <Field label={labels.module} help={labels.moduleHelp}>
        <input name="wasm" type="file" accept=".wasm" required />
      </Field>
      <Field label={labels.data} help={labels.dataHelp}>
        <input name="data" type="file" />
      </Field>
      <Checkbox name="thread" label={labels.thread} />
    </>
  );
}

function ModelFields() {
  const labels = texts();
  return (
    <>
      <Field label={labels.model}>
        <input name="model" type="file" required />
      </Field>
      <Field label={labels.input} help={labels.inputHelp}>
        <textarea name="input" rows={2} required placeholder="payload.samples" />
      </Field>
      <Field label={labels.dropUnless} help={labels.dropUnlessHelp}>
        <input name="drop_unless" autocomplete="off" placeholder="output[0] > 0.8" />
      </Field>
      <Field label={labels.setKeys} help={labels.setKeysHelp}>
        <textarea name="set" rows={2} placeholder="wear=output[0]" />
      </Field>
    </>
  );
}
