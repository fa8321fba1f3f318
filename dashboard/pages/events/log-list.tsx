import { type LogLine, logLines } from "../../api/live.ts";
import { links } from "../../app/links.ts";
import { queryParameter, setQuery } from "../../app/router.ts";
import type { Tone } from "../../ui/badge.tsx";
import { Code } from "../../ui/code.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { SearchInput } from "../../ui/field.tsx";
import { reasonCode } from "../../ui/format.ts";
import { FeedRow } from "./feed-row.tsx";
import { NameLink, shortened } from "./sentence.tsx";
import { texts } from "./texts.ts";
import { useFeed } from "./use-feed.ts";

/** Most severe first. The API does not expose debug lines. */
const levels = ["error", "warn", "info"] as const;
const tones: Readonly<Record<(typeof levels)[number], Tone>> = { error: "danger", warn: "warning", info: "neutral" };

function levelOf(name: string): (typeof levels)[number] {
  return levels.find((level) => level === name) ?? "info";
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** The broker's log, newest first. */
export function LogList({ isPaused }: { isPaused: boolean }) {
  const labels = texts();
  const [level, search] = [levelOf(queryParameter("level")), queryParameter("q")];
  const wanted = search.trim().toLowerCase();
  const lines = useFeed(logLines, isPaused).filter(
    (line) =>
      levels.indexOf(levelOf(line.level)) <= levels.indexOf(level) &&
      [line.message, ...Object.values(line.fields)].some((value) => textOf(value).toLowerCase().includes(wanted)),
  );
  return (
    <>
      <div class="toolbar">
        <SearchInput label={labels.searchLog} value={search} onInput={(q) => setQuery({ q }, { replace: true })} />
        <select
          aria-label={labels.level}
          value={level}
          onChange={({ currentTarget: { value } }) => setQuery({ level: value === "info" ? null : value })}
        >
          {levels.toReversed().map((name) => (
            <option key={name} value={name}>
              {labels.levelFilters[name]}
            </option>
          ))}
        </select>
      </div>
      {lines.length === 0 ? (
        <EmptyState title={labels.noLines} />
      ) : (
        <ol class="events-feed">
          {lines.map(({ number, time, level: own, message, fields }) => (
            <FeedRow
              key={number}
              time={time}
              tone={tones[levelOf(own)]}
              tag={labels.levels[levelOf(own)]}
              detail={<LogFields fields={fields} />}
            >
              <span lang="en">{shortened(message, 400)}</span>
            </FeedRow>
          ))}
        </ol>
      )}
    </>
  );
}

function LogFields({ fields }: Pick<LogLine, "fields">) {
  const tenant = typeof fields["tenant"] === "string" ? fields["tenant"] : null;
  const hrefOf = (name: string, text: string): string | null => {
    if (name === "clientId") return links.client(text, tenant);
    if (name === "topic") return /[#+]/.test(text) ? links.topics({ filter: text, tenant }) : links.topic(text, tenant);
    return name === "flow" ? links.flow(text) : null;
  };
  return (
    <>
      {Object.entries(fields)
        .filter(([, value]) => value !== null && value !== "")
        .map(([name, value]) => {
          const href = typeof value === "string" ? hrefOf(name, value) : null;
          return (
            <span key={name} class="events-field">
              {name}{" "}
              {href === null ? (
                <Code>
                  {name === "reasonCode" && typeof value === "number"
                    ? reasonCode(value)
                    : shortened(textOf(value), 2000)}
                </Code>
              ) : (
                <NameLink name={textOf(value)} href={href} />
              )}{" "}
            </span>
          );
        })}
    </>
  );
}
