import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { DefinitionEditor } from "../../editor/definition-editor.tsx";
import { type FormSchema, SchemaForm } from "../../forms/schema-form.tsx";
import { Badge, type Tone } from "../../ui/badge.tsx";
import { payloadText } from "../../ui/format.ts";
import { Notice } from "../../ui/problem.tsx";
import { texts } from "./texts.ts";

type Result = ApiSchemas["RulePreview"]["results"][number];

const primary = ["filter", "where", "refuse_unless", "reason", "drop_unless", "set", "topic"];

/** Harmless on any broker, because a user may save it unchanged. */
const example = { refuse_unless: "size <= 10000000" };

const tones: Readonly<Record<string, Tone>> = {
  passed: "success",
  changed: "info",
  dropped: "warning",
  refused: "danger",
};

/** The dialog in which a rule is created or changed. @param name null for a new rule */
export function RuleEditor({ name, onClose }: { name: string | null; onClose: (saved: string | null) => void }) {
  const labels = texts();
  return (
    <DefinitionEditor<Result>
      collection="rules"
      name={name}
      title={name === null ? labels.newRule : labels.editNamed(name)}
      nameLabel={labels.ruleName}
      example={example}
      form={({ schemas, values, onChange, problems }) => (
        <>
          {name === null && values["refuse_unless"] === example.refuse_unless && <Notice>{labels.example}</Notice>}
          <SchemaForm
            schema={{ ...(schemas.rule as FormSchema), primary: "model" in values ? [...primary, "input"] : primary }}
            value={values}
            {...{ onChange, problems }}
          />
        </>
      )}
      outcome={(result) => <Outcome {...result} />}
      onClose={onClose}
    />
  );
}

/** What a rule would do with one message. */
function Outcome({ result, output, problem }: Result) {
  const names: Readonly<Record<string, string>> = texts().results;
  return (
    <>
      <p>
        <Badge tone={tones[result] ?? "neutral"}>{names[result] ?? result}</Badge> {problem}
      </p>
      {result === "changed" && output !== null && (
        <pre>
          → {output.topic} {payloadText(output.payload).slice(0, 2000)}
        </pre>
      )}
    </>
  );
}
