import { ArrowRight } from "lucide-preact";
import { useLayoutEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, type Page } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { queryParameter, setQuery } from "../../app/router.ts";
import { Button } from "../../ui/button.tsx";
import { Field } from "../../ui/field.tsx";
import { exact } from "../../ui/format.ts";
import { Notice } from "../../ui/problem.tsx";
import { pathOf, type Stream } from "./listing.ts";
import { MessageTable } from "./message-table.tsx";
import { Section } from "./section.tsx";
import { texts } from "./texts.ts";

interface StreamPage extends Page<ApiSchemas["StreamMessage"]> {
  readonly nextOffset: number;
  readonly skipped: number;
}

const pageSize = 20;
const defaultPosition = `last:${pageSize}`;

/** Reads a stream page by page. The position and the filter are in the URL, so Back returns to the previous page. */
export function StreamMessages({ stream }: { stream: Stream }) {
  const labels = texts();
  const [from, filter] = [queryParameter("from"), queryParameter("filter")];
  const query = new URLSearchParams({ from: from || defaultPosition, limit: String(pageSize) });
  if (filter !== "") query.set("filter", filter);
  const path = pathOf(stream, `/messages?${query}`);
  const { data, problem, refresh } = usePoll(() => call<StreamPage>(path), null, [path]);
  const [typed, setTyped] = useState({ from, filter });
  useLayoutEffect(() => setTyped({ from, filter }), [from, filter]);
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    setQuery({ from: typed.from.trim().replace(/^\d+$/, "offset:$&"), filter: typed.filter });
    refresh();
  };
  const input = (name: keyof typeof typed, placeholder: string) => (
    <input
      class="mono"
      autocomplete="off"
      autocapitalize="off"
      spellcheck={false}
      placeholder={placeholder}
      value={typed[name]}
      onInput={({ currentTarget }) => setTyped({ ...typed, [name]: currentTarget.value })}
    />
  );
  const hasMore = data !== null && (data.next !== null || data.nextOffset < stream.nextOffset);
  return (
    <Section title={labels.messages} problem={problem}>
      <form class="streams-position" onSubmit={submit}>
        <Field label={labels.position}>{input("from", defaultPosition)}</Field>
        <Field label={labels.filter}>{input("filter", "#")}</Field>
        <Button type="submit">{labels.read}</Button>
      </form>
      <p class="field-help">{labels.positionHelp}</p>
      {data !== null && data.skipped > 0 && <Notice tone="warning">{labels.gap(exact(data.skipped))}</Notice>}
      {(data !== null || problem === null) && (
        <MessageTable
          label={labels.messages}
          rows={data?.items ?? null}
          empty={data === null || data.next === null ? labels.noMessages : labels.noMatchYet(data.nextOffset)}
        />
      )}
      {(hasMore || (data === null && problem === null)) && (
        <div>
          <Button
            size="small"
            icon={ArrowRight}
            onClick={() => data && setQuery({ from: `offset:${data.nextOffset}` })}
          >
            {labels.nextPage}
          </Button>
        </div>
      )}
    </Section>
  );
}
