import type { ComponentChildren } from "preact";

/** A label and its value. An entry whose value is null, undefined or false is omitted. */
export type KeyValue = readonly [label: string, value: ComponentChildren];

/** The properties of an item. The "grid" layout puts each label above its value, in several columns. */
export function KeyValues({ items, layout = "rows" }: { items: readonly KeyValue[]; layout?: "rows" | "grid" }) {
  return (
    <dl class={`key-values key-values-${layout}`}>
      {items
        .filter(([, value]) => value !== null && value !== undefined && value !== false)
        .map(([label, value], index) => (
          <div key={index}>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}
