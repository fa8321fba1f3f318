import { useEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/http/api-types.ts";
import { Problem } from "../../ui/problem.tsx";
import { useRequest } from "../../api/request.ts";
import { call } from "../../api/client.ts";
import { texts } from "./texts.ts";

type Configuration = ApiSchemas["Settings"];

/** The Settings page: the effective configuration, with the line that sets each key. */
export function Settings() {
  const labels = texts();
  const [answer, problem, ask] = useRequest<Configuration>();
  const [search, setSearch] = useState("");
  const [isAll, setAll] = useState(false);
  useEffect(() => ask(call("config")), []);
  const settings = answer === null ? [] : settingsIn(answer.config);
  const isSet = (key: string): boolean => answer?.lines[key] !== undefined;
  const hasFile = answer?.file !== null;
  const shown = settings.filter(([key]) => (isAll || !hasFile || isSet(key)) && key.includes(search.trim()));
  return (
    <section class="card">
      <h2>{labels.settings}</h2>
      <Problem text={problem} />
      {answer !== null && (
        <>
          <p class="quiet">{answer.file ?? labels.noFile}</p>
          <form class="row" onSubmit={(event) => event.preventDefault()}>
            <label>
              {labels.searchSettings}
              <input type="search" value={search} onInput={({ currentTarget }) => setSearch(currentTarget.value)} />
            </label>
            {hasFile && (
              <label class="check">
                <input
                  type="checkbox"
                  checked={isAll}
                  onChange={({ currentTarget }) => setAll(currentTarget.checked)}
                />{" "}
                {labels.withDefaults}
              </label>
            )}
          </form>
          <div class="wide" tabIndex={0} role="region" aria-label={labels.settings}>
            <table class="settings">
              <thead>
                <tr>
                  <th scope="col">{labels.setting}</th>
                  <th scope="col">{labels.value}</th>
                  <th scope="col">{labels.line}</th>
                </tr>
              </thead>
              <tbody>
                {shown.map(([key, value]) => (
                  <tr key={key}>
                    <th scope="row" class="whole">
                      {key}
                    </th>
                    <td>{value}</td>
                    <td class="number">{answer.lines[key] ?? labels.default}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        </>
      )}
    </section>
  );
}

/** Formats a value. Unset fields in list items are omitted, because they would fill the page. */
function textOf(value: unknown): string {
  const isSet = (inner: unknown): boolean => inner !== null && !(Array.isArray(inner) && inner.length === 0);
  if (!Array.isArray(value)) return JSON.stringify(value);
  return JSON.stringify(value, (_, inner: unknown) => {
    if (typeof inner !== "object" || inner === null || Array.isArray(inner)) return inner;
    const set = Object.entries(inner).filter(([, one]) => isSet(one));
    return Object.fromEntries(set);
  });
}

/** Flattens the configuration to key-value pairs. Lists are not expanded. */
function settingsIn(value: unknown, path = ""): readonly (readonly [key: string, value: string])[] {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return [[path, textOf(value)]];
  return Object.entries(value).flatMap(([name, inner]) => settingsIn(inner, path === "" ? name : `${path}.${name}`));
}
