import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { Code } from "../../ui/code.tsx";
import { exact, short } from "../../ui/format.ts";
import { KeyValues } from "../../ui/key-values.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { texts } from "./texts.ts";

/** The comparison of a shadow module with the active module. */
export type Comparison = NonNullable<ApiSchemas["Rule"]["comparison"]>;

type Difference = NonNullable<Comparison["differences"]>[number] & { readonly index: number };

/** Shows how a shadow module's output differs from the active module's. */
export function Differences({ of: comparison }: { of: Comparison }) {
  const labels = texts();
  const { equal, different, failed, skipped, microseconds, differences = [] } = comparison;
  const columns: Column<Difference>[] = [
    { key: "topic", title: labels.topic, kind: "name", cell: ({ topic }) => <Code>{topic}</Code> },
    { key: "payload", title: labels.payload, cell: ({ payload }) => <Code>{payload}</Code> },
    { key: "live", title: labels.inUse, cell: ({ live }) => <Code>{live}</Code> },
    { key: "shadow", title: labels.shadow, cell: ({ shadow }) => <Code>{shadow}</Code> },
  ];
  return (
    <>
      <KeyValues
        layout="grid"
        items={[
          [labels.equal, exact(equal)],
          [labels.different, exact(different)],
          [labels.failed, exact(failed)],
          [labels.skipped, exact(skipped)],
          [labels.timePerMessage, microseconds !== null && `${short(microseconds)} µs`],
        ]}
      />
      <Table
        label={labels.different}
        columns={columns}
        rows={differences.map((difference, index) => ({ ...difference, index })).toReversed()}
        rowKey={({ index }) => String(index)}
        empty={different + failed === 0 && <p class="quiet">{labels.noDifferences}</p>}
      />
    </>
  );
}
