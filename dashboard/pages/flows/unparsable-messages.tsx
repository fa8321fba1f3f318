import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { short } from "../../ui/format.ts";
import { texts } from "./texts.ts";

/** The latest messages that a flow's conditions could not evaluate. Viewers get no payloads. */
export function UnparsableMessages({ flow }: { flow: ApiSchemas["Flow"] }) {
  const labels = texts();
  const { name, unparsable, unparsableSamples: samples } = flow;
  if (samples.length === 0) return null;
  const title = `${labels.unparsable}: ${name}`;
  return (
    <section class="card">
      <h2>
        {title} ({short(unparsable)})
      </h2>
      <div class="wide" tabIndex={0} role="region" aria-label={title}>
        <table>
          <thead>
            <tr>
              <th scope="col">{labels.topic}</th>
              <th scope="col">{labels.reason}</th>
              {samples[0]?.payload !== undefined && <th scope="col">{labels.payload}</th>}
            </tr>
          </thead>
          <tbody>
            {samples.map(({ topic, step, reason, payload }) => (
              <tr key={topic}>
                <th scope="row">{topic}</th>
                <td>
                  {step}: {reason}
                </td>
                {payload !== undefined && <td>{payload}</td>}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}
