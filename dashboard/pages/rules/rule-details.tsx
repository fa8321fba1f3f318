import { Pencil, Trash2, Undo2 } from "lucide-preact";
import { call, mayAdminister, putFile } from "../../api/client.ts";
import { links } from "../../app/links.ts";
import { navigate } from "../../app/router.ts";
import { SavedDefinition } from "../../editor/saved-definition.tsx";
import { Button, LinkButton } from "../../ui/button.tsx";
import { Code } from "../../ui/code.tsx";
import { confirm } from "../../ui/dialog.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { Field } from "../../ui/field.tsx";
import { exact, payloadText, short } from "../../ui/format.ts";
import { KeyValues } from "../../ui/key-values.tsx";
import { Notice } from "../../ui/problem.tsx";
import { DetailPane } from "../../ui/split-view.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { perform } from "../../ui/toast.tsx";
import { Differences } from "./differences.tsx";
import { rateText, type Rule } from "./rule-list.ts";
import { texts } from "./texts.ts";

interface DetailsProps {
  readonly name: string;
  readonly rule: Rule | undefined;
  readonly onChange: () => void;
}

/** The counters, versions and controls of one rule. */
export function RuleDetails({ name, rule, onChange }: DetailsProps) {
  const labels = texts();
  const close = (): void => navigate(links.rules());
  if (rule === undefined) {
    return (
      <DetailPane title={name} onClose={close}>
        <EmptyState title={labels.notFound(name)} />
      </DetailPane>
    );
  }
  const { file, module, model, data, last, microseconds, comparison } = rule;
  const uploadField = (label: string, query: string, done: string) => {
    const upload = async (input: HTMLInputElement): Promise<void> => {
      const [chosen, path] = [input.files?.[0], `rules/${encodeURIComponent(name)}/file${query}`];
      if (chosen !== undefined && (await perform(putFile(path, chosen), done))) onChange();
      // Otherwise, choosing the same file after a rebuild would fire no event.
      input.value = "";
    };
    return (
      mayAdminister() && (
        <Field label={label}>
          <input type="file" onChange={({ currentTarget }) => void upload(currentTarget)} />
        </Field>
      )
    );
  };
  const sample = last !== null && `${last.topic} ${last.payload === undefined ? "" : payloadText(last.payload)}`;
  return (
    <DetailPane title={name} description={<Code>{rule.filters.join(", ")}</Code>} onClose={close}>
      {mayAdminister() && file !== null && <Actions rule={rule} onChange={onChange} />}
      {rule.problem !== "" && <Notice tone="warning">{rule.problem}</Notice>}
      <KeyValues
        layout="grid"
        items={[
          [labels.messages, rateText(rule.rate)],
          [labels.passed, exact(rule.passed)],
          [labels.changed, exact(rule.changed)],
          [labels.refusals, exact(rule.refused)],
          [labels.dropped, exact(rule.dropped)],
          [labels.errors, exact(rule.failed)],
          [labels.timePerMessage, microseconds !== null && `${short(microseconds)} µs`],
        ]}
      />
      <KeyValues
        items={[
          [labels.lastOutput, sample !== false && <Code isTruncated>{sample}</Code>],
          [labels.file, file === null ? labels.inConfiguration : <Code>{file.path}</Code>],
          [labels.version, file !== null && <Code>{(module ?? file).sha256.slice(0, 8)}</Code>],
          [labels.model, model !== null && <Code>{model.signature}</Code>],
          [labels.batching, model !== null && (model.isBatched ? labels.batched : labels.unbatched)],
          [labels.data, data !== null && <Code>{data.sha256.slice(0, 8)}</Code>],
          [labels.shadow, rule.shadow !== null && <Code>{rule.shadow.sha256.slice(0, 8)}</Code>],
        ]}
      />
      {file?.kind === "expressions" && <SavedDefinition collection="rules" name={name} version={file.sha256} />}
      {module !== null && uploadField(model === null ? labels.replaceModule : labels.replaceModel, "", labels.replaced)}
      {data !== null && uploadField(labels.replaceData, "?data=true", labels.replaced)}
      {comparison !== null && (
        <>
          <h3>{labels.shadow}</h3>
          <Differences of={comparison} />
        </>
      )}
      {(comparison !== null || (module !== null && rule.isRemovable)) &&
        uploadField(labels.tryModule, "?shadow=true", labels.uploaded)}
    </DetailPane>
  );
}

function Actions({
  rule: { name, file, module, data, shadow, isRemovable },
  onChange,
}: {
  rule: Rule;
  onChange: () => void;
}) {
  const [labels, common] = [texts(), commonTexts()];
  const path = `rules/${encodeURIComponent(name)}`;
  const promote = (): Promise<void> => perform(call(`${path}/promote`, "POST"), labels.promoted).then(onChange);
  const rollBack = async (): Promise<void> => {
    if (!(await confirm({ title: labels.reallyRollBack(name), action: labels.rollBack, isDestructive: false }))) return;
    if (await perform(call(`${path}/rollback`, "POST"), labels.rolledBack(name))) onChange();
  };
  const remove = async (): Promise<void> => {
    if (!(await confirm({ title: labels.reallyDelete(name), message: labels.deleteHelp, action: common.delete })))
      return;
    if (!(await perform(call(`${path}/definition`, "DELETE"), labels.deleted(name)))) return;
    onChange();
    navigate(links.rules());
  };
  return (
    <div class="actions">
      {file?.kind === "expressions" && (
        <LinkButton icon={Pencil} href={links.rule(name, { edit: "form" })}>
          {common.edit}
        </LinkButton>
      )}
      {shadow !== null && shadow.sha256 !== module?.sha256 && <Button onClick={promote}>{labels.useShadow}</Button>}
      {[file, module, data].some((each) => each?.hasPrevious === true) && (
        <Button icon={Undo2} onClick={() => void rollBack()}>
          {labels.rollBack}
        </Button>
      )}
      {isRemovable && (
        <Button variant="danger" icon={Trash2} onClick={() => void remove()}>
          {common.delete}
        </Button>
      )}
    </div>
  );
}
