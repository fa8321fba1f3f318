import { ChevronDown, ChevronRight } from "lucide-preact";
import { useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { links } from "../../app/links.ts";
import { Button } from "../../ui/button.tsx";
import { Code, CodeBlock } from "../../ui/code.tsx";
import { bytes, dateTime, duration } from "../../ui/format.ts";
import { type KeyValue, KeyValues } from "../../ui/key-values.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { PayloadPreview } from "../topics/payload-preview.tsx";
import { bytesOf, hexLinesOf, textOf } from "../topics/payload.ts";
import { tenantOf } from "./listing.ts";
import { texts } from "./texts.ts";

type Message = ApiSchemas["StreamMessage"];

/** How much of a message is rendered. */
const shown = { characters: 20_000, bytes: 2048, userProperties: 100 } as const;

interface MessageTableProps<Row> {
  readonly label: string;
  readonly rows: readonly Row[] | null;
  /** Replaces a table without rows. */
  readonly empty: string;
  /** Text below the payload. The default is the time of arrival. */
  readonly note?: (row: Row) => string;
  readonly columns?: readonly Column<Row>[];
}

/** Lists stored messages. Each row expands to its payload and properties. */
export function MessageTable<Row extends Message>({ label, rows, empty, note, columns = [] }: MessageTableProps<Row>) {
  const labels = texts();
  const [expanded, setExpanded] = useState<number | null>(null);
  const toggle = ({ offset }: Row) => (
    <Button
      variant="ghost"
      size="small"
      icon={offset === expanded ? ChevronDown : ChevronRight}
      label={labels.details(offset)}
      isExpanded={offset === expanded}
      onClick={() => setExpanded(offset === expanded ? null : offset)}
    >
      {offset}
    </Button>
  );
  const content = (row: Row) => (
    <div class="streams-message">
      <a class="truncate" href={links.topic(row.topic, tenantOf(row))}>
        <Code>{row.topic.slice(0, 1000)}</Code>
      </a>
      <PayloadPreview message={row} />
      <span class="quiet">{note?.(row) ?? dateTime(row.time)}</span>
    </div>
  );
  return (
    <div class="streams-messages">
      <Table
        label={label}
        columns={[
          { key: "offset", title: labels.offset, cell: toggle },
          { key: "message", title: labels.message, cell: content },
          ...columns,
        ]}
        rows={rows}
        rowKey={({ offset }) => String(offset)}
        activeKey={String(expanded)}
        details={(row) => <Details message={row} />}
        empty={<p class="quiet">{empty}</p>}
      />
    </div>
  );
}

function Details({ message }: { message: Message }) {
  const labels = texts();
  const { publisherId, contentType, expiresInSeconds, userProperties } = message;
  const code = (text: string) => <Code isTruncated>{text}</Code>;
  const items: KeyValue[] = [
    [labels.received, dateTime(message.time)],
    [labels.publisher, publisherId === "" ? labels.broker : code(publisherId)],
    [labels.size, bytes(message.payloadBytes)],
    ["QoS", message.qos],
    ["Content Type", contentType !== null && code(contentType)],
    [labels.expiresIn, expiresInSeconds !== null && duration(expiresInSeconds)],
    ...userProperties.slice(0, shown.userProperties).map((pair): KeyValue => ["User Property", code(pair.join(": "))]),
  ];
  return (
    <div class="stack">
      {message.payload === null ? <p class="quiet">{labels.needsOperator}</p> : <Payload message={message} />}
      <KeyValues items={items} />
    </div>
  );
}

function Payload({ message }: { message: Message }) {
  if (message.payloadBytes === 0) return null;
  const text = textOf(message);
  const isCut = text === null ? message.payloadBytes > shown.bytes : text.length > shown.characters;
  const hex = (): string[] => hexLinesOf(bytesOf(message).subarray(0, shown.bytes), 8).map((line) => line.join("  "));
  return (
    <>
      <CodeBlock text={text?.slice(0, shown.characters) ?? hex().join("\n")} />
      {isCut && <p class="quiet">{texts().truncated}</p>}
    </>
  );
}
