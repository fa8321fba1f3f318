import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Checkbox, Field } from "../ui/field.tsx";
import { language } from "../ui/i18n.ts";
import { chineseHelp } from "./help-texts.ts";
import { type FormSchema, messageOf, type PathProblem, typesOf } from "./schema.ts";
import { texts } from "./texts.ts";

/** The props of every generated control. A value of undefined means that the key is absent. */
export interface ControlProps {
  readonly label: string;
  readonly schema: FormSchema;
  readonly value: unknown;
  readonly onChange: (value: unknown) => void;
  readonly problems: readonly PathProblem[];
  readonly isRequired?: boolean;
}

/** The API's placeholder for a stored secret. */
const secretMask = "********";

/** The description of a key. In a form, null is an empty field. */
export function helpOf({ description = [] }: FormSchema): string | undefined {
  const text = [description].flat().join(" ");
  // A single word, such as "Password.", only repeats the label.
  if (!text.includes(" ")) return undefined;
  const translated = language.value === "zh" ? chineseHelp.get(text) : undefined;
  return translated ?? text.replaceAll("null:", "Default:").replaceAll("`", "");
}

/** A value as the text of an input. */
export function textOf(value: unknown): string {
  if (value === undefined || value === null) return "";
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** The value that a text stands for. Invalid input stays text, so that the server reports it. */
export function valueOf(text: string, schema: FormSchema): unknown {
  const types = typesOf(schema);
  if (types.includes("string")) return text;
  try {
    const parsed: unknown = JSON.parse(text);
    return types.length === 0 || types.includes("object") || typeof parsed === "number" ? parsed : text;
  } catch {
    return text;
  }
}

/** The attributes that a text input needs for a schema. */
export function inputAttributesOf(schema: FormSchema, label: string) {
  const types = typesOf(schema);
  const isNumber = !types.includes("string") && (types.includes("integer") || types.includes("number"));
  // A URL can contain a secret, but cannot be typed blindly.
  const isHidden = (schema.secret === true && !/url/i.test(label)) || schema.format === "password";
  return {
    // Preact's types accept only one literal type per element.
    type: (isHidden ? "password" : "text") as "text",
    inputMode: isNumber ? "numeric" : undefined,
    // Browsers would otherwise fill in the dashboard's own password.
    autocomplete: isHidden ? "new-password" : "off",
    autocapitalize: "off" as const,
    spellcheck: false,
    class: types.length === 0 || (types.includes("string") && types.includes("number")) ? "mono" : undefined,
    placeholder: schema.placeholder ?? textOf(schema.default),
  };
}

/** A field for text, a number, an expression, or any value as JSON. */
export function TextField({ label, schema, value, onChange, problems, isRequired }: ControlProps) {
  // `1.` and `1.0` must stay as typed although they have the value of `1`.
  const [typed, setTyped] = useState("");
  const text = textOf(valueOf(typed, schema)) === textOf(value) ? typed : textOf(value);
  const isStored = text.endsWith(secretMask);
  const change = ({ currentTarget }: { currentTarget: HTMLInputElement | HTMLTextAreaElement }): void => {
    setTyped(currentTarget.value);
    onChange(currentTarget.value === "" ? undefined : valueOf(currentTarget.value, schema));
  };
  return (
    <Field label={label} help={isStored ? texts().storedSecret : helpOf(schema)} error={messageOf(problems)}>
      {text.includes("\n") || schema.format === "multiline" ? (
        <textarea class="mono" rows={4} spellcheck={false} value={text} onInput={change} />
      ) : (
        <input
          {...inputAttributesOf(schema, label)}
          required={isRequired}
          value={text}
          onInput={change}
          onFocus={({ currentTarget }) => isStored && currentTarget.select()}
        />
      )}
    </Field>
  );
}

/** A choice between the values of `enum`. */
export function SelectField({ label, schema, value, onChange, problems, isRequired }: ControlProps) {
  const labels = texts();
  const current = value ?? schema.default ?? null;
  const known = (schema.enum ?? []).filter((choice) => choice !== null);
  const choices = current === null || known.includes(current) ? known : [...known, current];
  const titleOf = (choice: unknown): string =>
    schema.enumTitles?.[textOf(choice)] ??
    (choice === true ? labels.yes : choice === false ? labels.no : textOf(choice));
  const mayBeEmpty = current === null || ((schema.default ?? null) === null && isRequired !== true);
  return (
    <Field label={label} help={helpOf(schema)} error={messageOf(problems)}>
      <select
        required={isRequired}
        value={textOf(current)}
        onChange={({ currentTarget }) => onChange(choices.find((choice) => textOf(choice) === currentTarget.value))}
      >
        {mayBeEmpty && !choices.includes("") && <option value="">{labels.notSet}</option>}
        {choices.map((choice) => (
          <option key={textOf(choice)} value={textOf(choice)}>
            {titleOf(choice)}
          </option>
        ))}
      </select>
    </Field>
  );
}

export function BooleanField({ label, schema, value, onChange, problems }: ControlProps) {
  return (
    <div class="field">
      <Checkbox label={label} checked={(value ?? schema.default) === true} onChange={onChange} />
      <Notes help={helpOf(schema)} error={messageOf(problems)} />
    </div>
  );
}

/** The help text and the error of a control that is not a single input. */
export function Notes({ help, error }: { help?: string | undefined; error: string | null }) {
  return (
    <>
      {help !== undefined && <p class="field-help">{help}</p>}
      {error !== null && (
        <p class="field-error" role="alert">
          {error}
        </p>
      )}
    </>
  );
}

interface GroupProps {
  readonly label: string;
  readonly help: string | undefined;
  readonly error: string | null;
  readonly children: ComponentChildren;
}

/** Several inputs under one label. */
export function Group({ label, help, error, children }: GroupProps) {
  return (
    <fieldset class="form-group form-wide">
      <legend>{label}</legend>
      {children}
      <Notes help={help} error={error} />
    </fieldset>
  );
}
