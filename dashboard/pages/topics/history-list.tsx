import { Download } from "lucide-preact";
import { Fragment } from "preact";
import { useMemo, useState } from "preact/hooks";
import { Button } from "../../ui/button.tsx";
import { useDebounced } from "../../ui/debounce.ts";
import { SearchInput } from "../../ui/field.tsx";
import { clock, exact, perSecond } from "../../ui/format.ts";
import { fileNameOf, historyCsv, historyJson } from "./history-export.ts";
import { containsText, type Gap, type Message } from "./message-content.ts";
import { PayloadPreview } from "./payload-preview.tsx";
import { saveFile } from "../../ui/save-file.ts";
import { texts } from "./texts.ts";
import type { TopicHistory } from "./topic-recording.ts";

const rowsStep = 50;

interface HistoryListProps {
  readonly topic: string;
  readonly history: TopicHistory;
  readonly pinned: Message | undefined;
  readonly onPin: (message: Message) => void;
}

/** The recorded messages of a topic, newest first, with a search and an export. */
export function HistoryList({ topic, history: { messages, level, last }, pinned, onPin }: HistoryListProps) {
  const labels = texts();
  const [rowsMax, setRowsMax] = useState(rowsStep);
  const [typed, setTyped] = useState("");
  const text = useDebounced(typed);
  const found = useMemo(
    () => (text === "" ? messages : messages.filter((each) => containsText(each, text))),
    [messages, text],
  );
  const isSampled = level !== null && level.children === 0 && level.rate > 100;
  const formats = {
    CSV: () => saveFile(fileNameOf(topic, "csv"), historyCsv(topic, found), "text/csv"),
    JSON: () => saveFile(fileNameOf(topic, "json"), historyJson(topic, found), "application/json"),
  };
  return (
    <section class="topics-section">
      <div class="toolbar">
        <h3 class="spacer">{labels.history}</h3>
        {Object.entries(formats).map(([format, save]) => (
          <Button key={format} size="small" icon={Download} label={labels.exportAs(format)} onClick={save}>
            {format}
          </Button>
        ))}
      </div>
      <SearchInput label={labels.findInHistory} value={typed} onInput={setTyped} />
      {text !== "" && (
        <p class="quiet" role="status">
          {labels.historyMatches(exact(found.length), exact(messages.length))}
        </p>
      )}
      {isSampled && <p class="quiet">{labels.historySampled(perSecond(level.rate))}</p>}
      <div class="topics-history" hidden={found.length === 0}>
        {last === "interrupted" && <GapRow gap={{ kind: "interrupted" }} />}
        {found
          .slice(-rowsMax)
          .toReversed()
          .map((each) => (
            <Fragment key={each.id}>
              <button type="button" aria-pressed={each === pinned} onClick={() => onPin(each)}>
                <span class="quiet number">{clock(each.time)}</span>
                <PayloadPreview message={previewOf(each)} />
              </button>
              {each.gapBefore !== undefined && <GapRow gap={each.gapBefore} />}
            </Fragment>
          ))}
        {found.length > rowsMax && (
          <button type="button" onClick={() => setRowsMax(rowsMax + rowsStep)}>
            {labels.showMore}
          </button>
        )}
      </div>
    </section>
  );
}

function GapRow({ gap }: { gap: Gap }) {
  const labels = texts();
  return <p class="topics-gap">{gap.kind === "skipped" ? labels.gapOf(exact(gap.count), gap.count) : labels.gap}</p>;
}

function previewOf(message: Message) {
  const json = message.decoded?.json;
  return json === undefined ? message : { payload: json, encoding: "text", payloadBytes: json.length };
}
