import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "../api/client.ts";
import { type Failure, failureOf } from "../api/request.ts";
import { Button } from "../ui/button.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { defineTexts } from "../ui/i18n.ts";
import { Problem } from "../ui/problem.tsx";
import { commonTexts } from "../ui/texts.ts";
import { perform } from "../ui/toast.tsx";
import { type FormProblem, type FormSchema, SchemaForm, type Values } from "./schema-form.tsx";

/** A field of a request: the API's schema for it is completed with these translated texts and other changes. */
export interface RequestField extends FormSchema {
  readonly title: string;
  /** Shows the field under "More options". */
  readonly isAdvanced?: boolean;
  /** Default: as in the API's schema. */
  readonly isRequired?: boolean;
}

interface RequestDialogProps {
  readonly title: string;
  /** The operation whose request body defines the fields, such as `POST /logins`. */
  readonly operation: string;
  /** The fields in display order, given the current values. Values of other keys are not submitted. */
  readonly fields: (values: Values) => Readonly<Record<string, RequestField | false>>;
  readonly initial?: Values;
  /** The label of the submit button. */
  readonly action: string;
  /** If it rejects, the dialog shows the error. Otherwise the caller closes the dialog. */
  readonly onSubmit: (values: Values) => Promise<void>;
  readonly onClose: () => void;
  readonly children?: ComponentChildren;
}

interface BodySchema extends FormSchema {
  readonly $ref?: string;
  readonly properties?: Readonly<
    Record<string, FormSchema & { readonly pattern?: string; readonly minLength?: number }>
  >;
}

interface ApiDocument {
  readonly components: { readonly schemas: Readonly<Record<string, BodySchema>> };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

interface Operation {
  readonly requestBody?: { readonly content: Readonly<Record<string, { readonly schema: BodySchema }>> };
}

const texts = defineTexts({
  en: { invalid: "This value is not allowed.", tooShort: (length: number) => `Use at least ${length} characters.` },
  zh: { invalid: "不允许使用此值。", tooShort: (length) => `至少需要 ${length} 个字符。` },
});

let apiDocument: ApiDocument | null = null;

async function bodySchemaOf(operation: string): Promise<BodySchema> {
  const [method = "", path = ""] = operation.split(" ");
  apiDocument ??= await call<ApiDocument>("openapi.json");
  const { requestBody } = apiDocument.paths[`/api/v1${path}`]?.[method.toLowerCase()] ?? {};
  const schema = requestBody?.content["application/json"]?.schema ?? {};
  return apiDocument.components.schemas[schema.$ref?.split("/").at(-1) ?? ""] ?? schema;
}

/** Finds the errors for which the API's message would be cryptic. */
function problemsIn(values: Values, { properties = {} }: BodySchema): FormProblem[] {
  return Object.entries(values).flatMap(([field, value]) => {
    const { pattern = "", minLength = 0 } = properties[field] ?? {};
    if (typeof value !== "string") return [];
    if (value.length < minLength) return [{ field, expected: texts().tooShort(minLength) }];
    return new RegExp(pattern, "u").test(value) ? [] : [{ field, expected: texts().invalid }];
  });
}

/** A dialog with a form that is generated from the OpenAPI document. */
export function RequestDialog(props: RequestDialogProps) {
  const { title, operation, initial = {}, action, onSubmit, onClose, children } = props;
  const [body, setBody] = useState<BodySchema | null>(null);
  const [values, setValues] = useState(initial);
  const [problems, setProblems] = useState<readonly FormProblem[]>([]);
  const [failure, setFailure] = useState<Failure | null>(null);
  const [isBusy, setBusy] = useState(false);
  useEffect(() => {
    const load = async (): Promise<void> => {
      if (!(await perform(bodySchemaOf(operation).then(setBody)))) onClose();
    };
    void load();
  }, [operation]);
  if (body === null) return null;
  const fields = Object.entries(props.fields(values)).flatMap(([key, field]) => (field ? [{ key, field }] : []));
  const keysWhere = (holds: (field: RequestField, key: string) => boolean): string[] =>
    fields.filter(({ key, field }) => holds(field, key)).map(({ key }) => key);
  const schema: FormSchema = {
    properties: Object.fromEntries(
      fields.map(({ key, field }) => [key, { ...body.properties?.[key], description: [], ...field }]),
    ),
    primary: keysWhere(({ isAdvanced }) => isAdvanced !== true),
    required: keysWhere(({ isRequired }, key) => isRequired ?? body.required?.includes(key) === true),
  };
  const submit = async (): Promise<void> => {
    if (isBusy) return;
    const shown = Object.fromEntries(
      fields.flatMap(({ key }) => (values[key] === undefined ? [] : [[key, values[key]]])),
    );
    const found = problemsIn(shown, body);
    setProblems(found);
    setFailure(null);
    if (found.length > 0) return;
    setBusy(true);
    await onSubmit(shown).catch((error: unknown) => setFailure({ ...failureOf(error), isHint: false }));
    setBusy(false);
  };
  const actions = (
    <>
      <Button onClick={onClose}>{commonTexts().cancel}</Button>
      <Button type="submit" variant="primary" isBusy={isBusy}>
        {action}
      </Button>
    </>
  );
  return (
    <Dialog title={title} actions={actions} onSubmit={submit} onClose={onClose}>
      {children}
      <SchemaForm schema={schema} value={values} onChange={setValues} problems={problems} />
      <Problem text={failure} />
    </Dialog>
  );
}
