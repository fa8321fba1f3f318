import { ChartLine, Download } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { Button } from "../../ui/button.tsx";
import { CopyButton } from "../../ui/code.tsx";
import { bytes, exact } from "../../ui/format.ts";
import { Notice } from "../../ui/problem.tsx";
import { downloadRecorded } from "./download-payload.ts";
import { changesOf, comparedBytesMax, linesOf, type Message, valuesOf } from "./message-content.ts";
import {
  bytesOf,
  fieldName,
  hexLinesOf,
  imageUrlOf,
  type JsonLine,
  plotValueOf,
  textOf,
  wholePayload,
} from "./payload.ts";
import { texts } from "./texts.ts";

/** How much of a payload is rendered. The download has the rest. */
const shown = { lines: 500, characters: 20_000, bytes: 4096, tokenCharacters: 1000, changes: 100 } as const;

type View = "image" | "formatted" | "text" | "hex" | "changes";

interface PayloadViewProps {
  readonly message: Message;
  readonly previous: Message | undefined;
  /** The paths of the plotted fields. */
  readonly plotted: readonly string[];
  /** Opens or closes the plot of a field. */
  readonly onPlot: (path: string) => void;
  /** Downloads the whole payload of a truncated message; null if the broker no longer has it. */
  readonly onDownloadWhole: (() => Promise<void>) | null;
}

/** A message's payload in the most readable form, with a switch to the other forms. */
export function PayloadView({ message, previous, plotted, onPlot, onDownloadWhole }: PayloadViewProps) {
  const labels = texts();
  const [chosen, setChosen] = useState<View | null>(null);
  const { lines, text, image, raw } = useMemo(
    () => ({
      lines: linesOf(message),
      text: textOf(message),
      image: message.truncated ? null : imageUrlOf(message),
      raw: bytesOf(message),
    }),
    [message],
  );
  const before = useMemo(() => (previous === undefined ? null : valuesOf(linesOf(previous) ?? [])), [previous]);
  const available = { image: image !== null, formatted: lines !== null, text: text !== null, hex: true, changes: true };
  const views = (Object.keys(available) as View[]).filter((name) => available[name]);
  const view = chosen !== null && available[chosen] ? chosen : (views[0] ?? "hex");
  const whole = message.truncated ? onDownloadWhole : null;
  const isPartial = message.truncated && whole === null;
  const content: Record<View, () => ComponentChildren> = {
    image: () => <img class="topics-image" src={image ?? ""} alt={labels.views.image} />,
    formatted: () => <Json lines={lines ?? []} before={before} plotted={plotted} onPlot={onPlot} />,
    text: () => <Text text={text ?? ""} />,
    hex: () => <Hex raw={raw} />,
    changes: () => <Changes previous={previous} message={message} />,
  };
  return (
    <div class="topics-payload">
      <div class="toolbar">
        <div class="topics-views" role="group" aria-label={labels.view}>
          {views.map((name) => (
            <Button key={name} variant="ghost" size="small" isPressed={name === view} onClick={() => setChosen(name)}>
              {labels.views[name]}
            </Button>
          ))}
        </div>
        <span class="spacer" />
        {(message.decoded?.json ?? text) !== null && (
          <CopyButton
            text={message.decoded?.json ?? text ?? ""}
            {...(message.truncated ? { label: labels.copyFirst(bytes(raw.length)) } : {})}
          />
        )}
        <Button
          variant="ghost"
          size="small"
          icon={Download}
          label={isPartial ? labels.downloadFirst(bytes(raw.length)) : labels.download}
          onClick={whole ?? (() => downloadRecorded(message))}
        />
      </div>
      {message.truncated && (
        <Notice tone="warning">
          {labels.truncatedByBroker(bytes(raw.length), bytes(message.payloadBytes))}{" "}
          {isPartial ? labels.restIsGone : labels.downloadIsWhole}
        </Notice>
      )}
      {message.decoded?.error !== undefined && <Notice tone="warning">{message.decoded.error}</Notice>}
      {message.payloadBytes === 0 && view !== "changes" ? <p class="quiet">{labels.empty}</p> : content[view]()}
    </div>
  );
}

function shortened(token: string): string {
  return token.length > shown.tokenCharacters ? `${token.slice(0, shown.tokenCharacters)}… ${texts().cut}` : token;
}

interface JsonProps extends Pick<PayloadViewProps, "plotted" | "onPlot"> {
  readonly lines: readonly JsonLine[];
  /** The values of the previous message. */
  readonly before: ReadonlyMap<string, string> | null;
}

function Json({ lines, before, plotted, onPlot }: JsonProps) {
  const labels = texts();
  const [limit, setLimit] = useState<number>(shown.lines);
  const value = ({ token, path }: JsonLine) => {
    if (path === null) return token;
    const isChanged = before !== null && before.get(path) !== token;
    const kind = `topics-token ${token.startsWith('"') ? "string" : "literal"} ${isChanged ? "changed" : ""}`;
    if (plotValueOf(token) === null) return <span class={kind}>{shortened(token)}</span>;
    const label = labels.plotField(path === wholePayload ? labels.wholeValue : fieldName(path));
    return (
      <button
        type="button"
        class={kind}
        title={label}
        aria-label={`${label}: ${token}`}
        aria-pressed={plotted.includes(path)}
        onClick={() => onPlot(path)}
      >
        {token}
        <ChartLine />
      </button>
    );
  };
  return (
    <>
      <div class="topics-content mono" tabIndex={0}>
        {lines.slice(0, limit).map((line, index) => (
          <div key={index} style={{ paddingLeft: `${Math.min(line.depth, 12) * 2}ch` }}>
            {line.key !== null && `${shortened(line.key)}: `}
            {value(line)}
            {line.hasComma && ","}
          </div>
        ))}
      </div>
      {lines.length > limit && (
        <p class="toolbar quiet">
          {labels.truncatedLines(exact(limit), exact(lines.length))}
          <Button size="small" onClick={() => setLimit(limit + shown.lines)}>
            {labels.showMore}
          </Button>
        </p>
      )}
    </>
  );
}

function Text({ text }: { text: string }) {
  return (
    <>
      <pre class="topics-content" tabIndex={0}>
        {text.slice(0, shown.characters)}
      </pre>
      {text.length > shown.characters && (
        <p class="quiet">{texts().truncatedText(exact(shown.characters), exact(text.length))}</p>
      )}
    </>
  );
}

function Hex({ raw }: { raw: Uint8Array }) {
  const lines = hexLinesOf(raw.subarray(0, shown.bytes), innerWidth < 1400 ? 8 : 16);
  return (
    <>
      <pre class="topics-content topics-hex" tabIndex={0}>
        {lines.map((line) => line.join("  ")).join("\n")}
      </pre>
      {raw.length > shown.bytes && <p class="quiet">{texts().truncatedBytes(exact(shown.bytes), exact(raw.length))}</p>}
    </>
  );
}

function Changes({ previous, message }: { previous: Message | undefined; message: Message }) {
  const labels = texts();
  const result = useMemo(() => (previous === undefined ? null : changesOf(previous, message)), [previous, message]);
  if (previous === undefined || result === null) return <p class="quiet">{labels.noPrevious}</p>;
  const { kind, changes } = result;
  const isPartial = [previous, message].some(
    ({ truncated, payloadBytes }) => truncated || (kind === "offset" && payloadBytes > comparedBytesMax),
  );
  const nameOf = (place: string): string => {
    if (kind !== "field") return labels.places[kind](place);
    return place === wholePayload ? labels.wholeValue : fieldName(place);
  };
  return (
    <>
      {changes.length === 0 ? (
        <p class="quiet">{labels.unchanged}</p>
      ) : (
        <div class="topics-content topics-changes mono" tabIndex={0}>
          {changes.slice(0, shown.changes).map(({ place, before, after }) => (
            <div key={place}>
              <span>{shortened(nameOf(place))}</span>
              {before !== undefined && <del>− {shortened(before)}</del>}
              {after !== undefined && <ins>+ {shortened(after)}</ins>}
            </div>
          ))}
        </div>
      )}
      {changes.length > shown.changes && (
        <p class="quiet">{labels.truncatedChanges(exact(shown.changes), exact(changes.length))}</p>
      )}
      {isPartial && <p class="quiet">{labels.comparedPartly}</p>}
    </>
  );
}
