import { ArrowUp, Plus, X } from "lucide-preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { Button } from "../ui/button.tsx";
import { Checkbox } from "../ui/field.tsx";
import "./forms.css";
import { ListField, MapField } from "./row-fields.tsx";
import { BooleanField, type ControlProps, Group, helpOf, Notes, SelectField, TextField } from "./scalar-fields.tsx";
import {
  type FormProblem,
  type FormSchema,
  isValues,
  messageOf,
  pathProblemsOf,
  problemsAt,
  simplified,
  typesOf,
  type Values,
  valuesOf,
  withKey,
} from "./schema.ts";
import { labelOf, texts } from "./texts.ts";

export type { FormProblem, FormSchema, Values };

interface SchemaFormProps {
  /** The schema of an object. A property's `title` replaces the label that is derived from its key. */
  readonly schema: FormSchema;
  readonly value: Values;
  /** Receives the whole object. An empty field has no key, and keys that the schema lacks are kept. */
  readonly onChange: (value: Values) => void;
  /** Errors from the server, such as the `errors` of an `ApiError`. */
  readonly problems?: readonly FormProblem[];
}

/** The fields for a JSON Schema. The caller provides the `form` element and its buttons. */
export function SchemaForm({ schema, value, onChange, problems = [] }: SchemaFormProps) {
  const change = (next: unknown): void => onChange(valuesOf(next));
  return (
    <Fields label="" schema={simplified(schema)} value={value} onChange={change} problems={pathProblemsOf(problems)} />
  );
}

function Control(given: ControlProps) {
  const props = { ...given, schema: simplified(given.schema) };
  const { schema, value = null } = props;
  const types = typesOf(schema);
  const isOnly = (type: string): boolean => types.includes(type) && !types.includes("string");
  if (schema.enum !== undefined) return <SelectField {...props} />;
  if (isOnly("boolean")) {
    if (!types.includes("null")) return <BooleanField {...props} />;
    return <SelectField {...props} schema={{ ...schema, enum: [true, false] }} />;
  }
  if (types.includes("array") && !isValues(value)) {
    return isObject(simplified(schema.items ?? {})) ? <ObjectList {...props} /> : <ListField {...props} />;
  }
  if (value !== null && !isValues(value)) return <TextField {...props} />;
  if (isObject(schema)) return <Section {...props} />;
  return types.includes("object") ? <MapField {...props} /> : <TextField {...props} />;
}

function isObject({ properties, anyOf }: FormSchema): boolean {
  return (properties ?? anyOf) !== undefined;
}

/** The properties of an object: the required and primary properties, then the rest under "More options". */
function Fields(props: ControlProps) {
  const { schema, onChange, problems } = props;
  const values = valuesOf(props.value);
  const { properties = {}, required = [], primary = [] } = schema;
  const keys = Object.keys(properties).filter(
    (key) => (properties[key]?.deprecated !== true || key in values) && properties[key]?.const === undefined,
  );
  // A key that has a value when the form opens is never hidden.
  const [preset] = useState(() => Object.keys(values));
  const important = [...new Set([...primary, ...required, ...preset])].filter((key) => keys.includes(key));
  const isFlat = keys.length - important.length <= 1 || (keys.length <= 4 && important.length === 0);
  const others = keys.filter((key) => !important.includes(key));
  const [first, rest] = isFlat ? [[...important, ...others], []] : [important, others];
  const more = useRef<HTMLDetailsElement>(null);
  const hasHiddenProblem = rest.some((key) => problemsAt(problems, key).length > 0);
  useEffect(() => {
    if (hasHiddenProblem && more.current !== null) more.current.open = true;
  }, [hasHiddenProblem]);
  if (schema.kinds !== undefined || schema.anyOf !== undefined) return <Union {...props} />;
  const field = (key: string) => (
    <Control
      key={key}
      label={properties[key]?.title ?? labelOf(key)}
      schema={properties[key] ?? {}}
      value={values[key]}
      isRequired={required.includes(key) && properties[key]?.default === undefined}
      problems={problemsAt(problems, key)}
      onChange={(value) => onChange(withKey(values, key, value))}
    />
  );
  return (
    <div class="form-fields">
      {first.length > 0 && <div class="form-grid">{first.map(field)}</div>}
      {rest.length > 0 && (
        <details ref={more} class="form-more">
          <summary>{texts().moreOptions}</summary>
          <div class="form-grid">{rest.map(field)}</div>
        </details>
      )}
      <Notes error={messageOf(problems.filter(({ path }) => !keys.includes(path[0] ?? "")))} />
    </div>
  );
}

/** One alternative of a union. */
interface Variant {
  readonly name: string;
  readonly schema: FormSchema;
  /** The constant properties that identify the variant. */
  readonly constants: Values;
  readonly matches: (values: Values) => boolean;
}

function variantsOf({ kinds, properties = {}, anyOf = [] }: FormSchema): readonly Variant[] {
  if (kinds !== undefined) {
    return Object.entries(kinds).map(([name, options]) => {
      const own = Object.fromEntries([name, ...options].map((key) => [key, properties[key] ?? {}]));
      const matches = (values: Values): boolean => name in values;
      return { name, schema: { properties: own, required: [name] }, constants: {}, matches };
    });
  }
  return anyOf.map((schema, index) => {
    const { properties: own = {}, required = [] } = schema;
    const fixed = Object.entries(own).flatMap(([key, one]) =>
      one.const === undefined ? [] : [[key, one.const] as const],
    );
    const matches = (values: Values): boolean =>
      fixed.length > 0 ? fixed.every(([key, value]) => values[key] === value) : required.every((key) => key in values);
    const label: unknown = fixed[0]?.[1] ?? required[0] ?? index + 1;
    const name = schema.title ?? (typeof label === "string" ? label : JSON.stringify(label));
    return { name, schema, constants: Object.fromEntries(fixed), matches };
  });
}

/** A choice of the kind, followed by the fields of that kind. */
function Union(props: ControlProps) {
  const variants = variantsOf(props.schema);
  const [chosen, setChosen] = useState("");
  const variant =
    variants.find(({ matches }) => matches(valuesOf(props.value))) ??
    variants.find(({ name }) => name === chosen) ??
    variants[0];
  if (variant === undefined) return null;
  const names = variants.map(({ name }) => name);
  const choose = (name: unknown): void => {
    setChosen(String(name));
    props.onChange(variants.find((one) => one.name === name)?.constants);
  };
  const choice = { enum: names, enumTitles: Object.fromEntries(names.map((name) => [name, labelOf(name)])) };
  const change = (value: unknown): void => {
    setChosen(variant.name);
    props.onChange({ ...variant.constants, ...valuesOf(value) });
  };
  return (
    <div class="form-union">
      <SelectField
        label={texts().kind}
        schema={choice}
        value={variant.name}
        isRequired
        problems={[]}
        onChange={choose}
      />
      <Fields {...props} key={variant.name} schema={variant.schema} onChange={change} />
    </div>
  );
}

/** A nested object. One that can be null, such as `tls`, has a checkbox that turns it on. */
function Section(props: ControlProps) {
  const { label, schema, value, onChange, problems } = props;
  if (!typesOf(schema).includes("null")) {
    const change = (next: unknown): void => onChange(Object.keys(valuesOf(next)).length === 0 ? undefined : next);
    return (
      <fieldset class="form-group form-wide">
        <legend>{label}</legend>
        <Notes help={helpOf(schema)} error={null} />
        <div class="form-nested">
          <Fields {...props} onChange={change} />
        </div>
      </fieldset>
    );
  }
  return (
    <div class="field form-wide">
      <Checkbox label={label} checked={isValues(value)} onChange={(isOn) => onChange(isOn ? {} : undefined)} />
      <Notes help={helpOf(schema)} error={isValues(value) ? null : messageOf(problems)} />
      {isValues(value) && (
        <div class="form-nested" role="group" aria-label={label}>
          <Fields {...props} />
        </div>
      )}
    </div>
  );
}

/** An ordered list of objects. */
function ObjectList({ label, schema, value, onChange, problems }: ControlProps) {
  const labels = texts();
  const items: readonly unknown[] = Array.isArray(value) ? value : [];
  // The controls have state by position, which is wrong after items have moved.
  const [moves, setMoves] = useState(0);
  const rearrange = (next: readonly unknown[]): void => {
    setMoves(moves + 1);
    onChange(next.length === 0 ? undefined : next);
  };
  const error = messageOf(problems.filter(({ path }) => !(Number(path[0]) < items.length)));
  return (
    <Group label={label} help={helpOf(schema)} error={error}>
      {items.map((item, index) => {
        const name = `${label} ${index + 1}`;
        const moveUp = (): void => rearrange(items.with(index, items[index - 1]).with(index - 1, item));
        const remove = (): void => rearrange(items.toSpliced(index, 1));
        return (
          <div key={index} class="form-item" role="group" aria-label={name}>
            <Fields
              key={moves}
              label={name}
              schema={simplified(schema.items ?? {})}
              value={item}
              problems={problemsAt(problems, index)}
              onChange={(next) => onChange(items.with(index, next))}
            />
            <div class="form-item-actions">
              {index > 0 && (
                <Button variant="ghost" size="small" icon={ArrowUp} label={labels.moveUp(name)} onClick={moveUp} />
              )}
              <Button variant="ghost" size="small" icon={X} label={labels.remove(name)} onClick={remove} />
            </div>
          </div>
        );
      })}
      <div>
        <Button size="small" icon={Plus} label={labels.addTo(label)} onClick={() => onChange([...items, {}])}>
          {labels.add}
        </Button>
      </div>
    </Group>
  );
}
