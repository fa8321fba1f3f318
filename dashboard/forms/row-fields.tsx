// Lists and maps of plain values. The last row is always empty, so adding an entry needs no button.
import { X } from "lucide-preact";
import { useRef } from "preact/hooks";
import { Button } from "../ui/button.tsx";
import { type ControlProps, Group, helpOf, inputAttributesOf, textOf, valueOf } from "./scalar-fields.tsx";
import { type FormSchema, messageOf, problemsAt, simplified, typesOf, valuesOf } from "./schema.ts";
import { texts } from "./texts.ts";

/** `value` is the original value until the text is edited, so that an untouched number stays a number. */
interface Row {
  readonly name: string;
  readonly text: string;
  readonly value: unknown;
}

const emptyRow: Row = { name: "", text: "", value: "" };

/** Keeps incomplete rows, which are not part of the value, until the value is changed from outside. */
function useRows(
  { value, onChange }: ControlProps,
  entries: readonly (readonly [string, unknown])[],
  convert: (rows: readonly Row[]) => unknown,
): readonly [readonly Row[], (index: number, row: Row | null) => void] {
  const edited = useRef<{ readonly json: string | undefined; readonly rows: readonly Row[] } | null>(null);
  const isOwn = edited.current !== null && edited.current.json === JSON.stringify(value);
  const given = entries.map(([name, each]) => ({ name, text: textOf(each), value: each }));
  const filled = (isOwn ? edited.current?.rows : given) ?? given;
  const last = filled.at(-1);
  const rows = last?.name === "" && last.text === "" ? filled : [...filled, emptyRow];
  const change = (index: number, row: Row | null): void => {
    const next = row === null ? rows.toSpliced(index, 1) : rows.with(index, row);
    const result = convert(next);
    edited.current = { json: JSON.stringify(result), rows: next };
    onChange(result);
  };
  return [rows, change];
}

function RemoveButton({ item, isLast, onClick }: { item: string; isLast: boolean; onClick: () => void }) {
  if (isLast) return <span class="form-row-spacer" />;
  return <Button variant="ghost" icon={X} label={texts().remove(item)} onClick={onClick} />;
}

/** A list of strings or numbers. If the schema also allows a single string, one entry is saved as that string. */
export function ListField(props: ControlProps) {
  const { label, schema, value, problems, isRequired } = props;
  const items = simplified(schema.items ?? {});
  const mayBeSingle = useRef(typesOf(schema).includes("string") && !Array.isArray(value)).current;
  const entries = [value ?? []].flat().map((each: unknown) => ["", each] as const);
  const [rows, change] = useRows(props, entries, (all) => {
    const list = all.flatMap((row) => (row.text === "" ? [] : [row.value]));
    return list.length === 0 || (list.length === 1 && mayBeSingle) ? list[0] : list;
  });
  return (
    <Group label={label} help={helpOf(schema)} error={messageOf(problems)}>
      {rows.map((row, index) => (
        <div key={index} class="form-row">
          <input
            {...inputAttributesOf(items, label)}
            class="mono"
            placeholder={index === 0 ? (schema.placeholder ?? textOf([schema.default].flat()[0])) : `${texts().add}…`}
            aria-label={`${label} ${index + 1}`}
            aria-invalid={problemsAt(problems, index).length > 0 || undefined}
            required={isRequired === true && entries.length === 0 && index === 0}
            value={row.text}
            onInput={({ currentTarget: { value: text } }) =>
              change(index, { ...row, text, value: valueOf(text, items) })
            }
          />
          <RemoveButton
            item={`${label} ${index + 1}`}
            isLast={index === rows.length - 1}
            onClick={() => change(index, null)}
          />
        </div>
      ))}
    </Group>
  );
}

/** A map whose keys the user chooses. */
export function MapField(props: ControlProps) {
  const { label, schema, value, problems } = props;
  const labels = texts();
  const items: FormSchema = typeof schema.additionalProperties === "object" ? schema.additionalProperties : {};
  const [rows, change] = useRows(props, Object.entries(valuesOf(value)), (all) => {
    const entries = all.flatMap((row) => (row.name.trim() === "" ? [] : [[row.name.trim(), row.value] as const]));
    return entries.length === 0 ? undefined : Object.fromEntries(entries);
  });
  const names = rows.map(({ name }) => name.trim());
  const repeated = names.find((name, index) => name !== "" && names.indexOf(name) < index);
  const error = repeated === undefined ? messageOf(problems) : labels.repeated(repeated);
  return (
    <Group label={label} help={helpOf(schema)} error={error}>
      {rows.map((row, index) => (
        <div key={index} class="form-row">
          <input
            {...inputAttributesOf({}, label)}
            class="mono form-row-name"
            placeholder={labels.key}
            aria-label={`${label} ${index + 1}: ${labels.key}`}
            // Prevents the submission of a form that would lose one of the two entries.
            ref={(input) => input?.setCustomValidity(names[index] === repeated ? (error ?? "") : "")}
            required={row.text !== ""}
            value={row.name}
            onInput={({ currentTarget }) => change(index, { ...row, name: currentTarget.value })}
          />
          <input
            {...inputAttributesOf(items, label)}
            class="mono"
            placeholder={schema.placeholder ?? labels.value}
            aria-label={`${label} ${index + 1}: ${labels.value}`}
            aria-invalid={problemsAt(problems, row.name).length > 0 || undefined}
            value={row.text}
            onInput={({ currentTarget: { value: text } }) =>
              change(index, { ...row, text, value: valueOf(text, items) })
            }
          />
          <RemoveButton
            item={`${label} ${index + 1}`}
            isLast={index === rows.length - 1}
            onClick={() => change(index, null)}
          />
        </div>
      ))}
    </Group>
  );
}
