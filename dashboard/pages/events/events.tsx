import { useState } from "preact/hooks";
import { dropText, eventText } from "../../api/explanations.ts";
import { clock, reasonCode } from "../../ui/format.ts";
import { type Happening, happenings, logLines } from "../../api/live.ts";
import { texts } from "./texts.ts";
import { isLimitedToTenant } from "../../api/client.ts";

/** The Events page: live client events, dropped and denied messages, and the broker log. */
export function Events() {
  return (
    <>
      <Happenings />
      {!isLimitedToTenant() && <Log />}
    </>
  );
}

function Happenings() {
  const labels = texts();
  return (
    <section class="card wide">
      <h2>{labels.clientsAndMessages}</h2>
      {happenings.value.length === 0 ? (
        <p class="quiet">{labels.nothingYet}</p>
      ) : (
        <table>
          <thead>
            <tr>
              <th scope="col">{labels.time}</th>
              <th scope="col">{labels.event}</th>
              <th scope="col">{labels.clientId}</th>
              <th scope="col">{labels.details}</th>
            </tr>
          </thead>
          <tbody>
            {happenings.value.map(({ number, kind, time, fields: { event, clientId, ...rest } }) => (
              <tr key={number}>
                <td class="whole">{clock(time)}</td>
                <td class="whole">{eventText(String(event ?? kind))}</td>
                <td>{clientId}</td>
                <td>{detailsOf(kind, rest)}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}

function detailsOf(kind: string, fields: Happening["fields"]): string {
  return Object.entries(fields)
    .filter(([, value]) => value !== null && value !== undefined && value !== "")
    .map(([name, value]) => {
      if (kind === "dropped" && name === "reason") return dropText(String(value));
      return `${name}: ${name === "reasonCode" ? reasonCode(Number(value)) : value}`;
    })
    .join(", ");
}

const levels = ["error", "warn", "info", "debug"] as const;

function Log() {
  const labels = texts();
  const [level, setLevel] = useState<string>("info");
  const wanted = levels.slice(0, levels.indexOf(level as (typeof levels)[number]) + 1) as readonly string[];
  const lines = logLines.value.filter((line) => wanted.includes(line.level));
  return (
    <section class="card wide">
      <h2>{labels.log}</h2>
      <div class="row">
        <label>
          {labels.level}
          <select value={level} onChange={({ currentTarget }) => setLevel(currentTarget.value)}>
            {levels.map((one) => (
              <option key={one}>{one}</option>
            ))}
          </select>
        </label>
      </div>
      {lines.length === 0 ? (
        <p class="quiet">{labels.nothingYet}</p>
      ) : (
        <table>
          <thead>
            <tr>
              <th scope="col">{labels.time}</th>
              <th scope="col">{labels.level}</th>
              <th scope="col">{labels.event}</th>
              <th scope="col">{labels.details}</th>
            </tr>
          </thead>
          <tbody>
            {lines.map(({ number, time, level: own, message, fields }) => (
              <tr key={number}>
                <td class="whole">{clock(time)}</td>
                <td class="whole">{own}</td>
                <td>{message}</td>
                <td>
                  {Object.entries(fields)
                    .map(([name, value]) => `${name}: ${typeof value === "string" ? value : JSON.stringify(value)}`)
                    .join(", ")}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </section>
  );
}
