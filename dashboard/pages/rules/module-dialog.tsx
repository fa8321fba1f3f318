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
  for (const option of ["wasm", "data"]) {
    const file = form.get(option);
    if (!(file instanceof File) || file.name === "") continue;
    await putFile(`rules/${encodeURIComponent(name)}/files/${option}`, file);
    values[option] = `${name}.${option}`;
  }
  await call("rules", "POST", { name, values });
  return name;
}

/** The dialog that creates a rule from a WebAssembly module. */
export function ModuleDialog({ onClose }: { onClose: (saved: string | null) => void }) {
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
    <Dialog title={labels.addModule} actions={actions} onSubmit={submit} onClose={() => onClose(null)}>
      <Field label={labels.ruleName}>
        <input name="name" required autocomplete="off" />
      </Field>
      <Field label={labels.filter}>
        <input name="filter" required placeholder="plant/#" />
      </Field>
      <Field label={labels.module} help={labels.moduleHelp}>
        <input name="wasm" type="file" accept=".wasm" required />
      </Field>
      <Field label={labels.data} help={labels.dataHelp}>
        <input name="data" type="file" />
      </Field>
      <Checkbox name="thread" label={labels.thread} />
      <Problem text={failure} />
    </Dialog>
  );
}
