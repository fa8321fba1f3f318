import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { short } from "../../ui/format.ts";
import { texts } from "./texts.ts";

/** The comparison of a shadow module with the active module. */
export type Comparison = NonNullable<ApiSchemas["Rule"]["comparison"]>;

/** Shows how a shadow module's output differs from the active module's. */
export function Differences({ of: comparison }: { of: Comparison }) {
  const labels = texts();
  const { equal, different, failed, skipped, microseconds, differences = [] } = comparison;
  const counts = [
    [labels.equal, equal],
    [labels.different, different],
    [labels.failed, failed],
    [labels.skipped, skipped],
  ] as const;
  return (
    <>
      <p>
        {counts.map(([name, count]) => `${name}: ${short(count)}`).join(" · ")}
        {microseconds !== null && ` · ${labels.timePerMessage}: ${short(microseconds)} µs`}
      </p>
      {differences.length === 0 ? (
        <p class="quiet">{labels.noDifferences}</p>
      ) : (
        <div class="wide">
          <table>
            <thead>
              <tr>
                <th scope="col">{labels.topic}</th>
                <th scope="col">{labels.payload}</th>
                <th scope="col">{labels.inUse}</th>
                <th scope="col">{labels.shadow}</th>
              </tr>
            </thead>
            <tbody>
              {differences.toReversed().map(({ topic, payload, live, shadow }, index) => (
                <tr key={index}>
                  <th scope="row">{topic}</th>
                  <td>{payload}</td>
                  <td>{live}</td>
                  <td>{shadow}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </>
  );
}
