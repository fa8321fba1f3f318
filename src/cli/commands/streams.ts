// `akasa streams`: manages and reads streams through the HTTP API.
import { once } from "node:events";
import { type Command, Option } from "commander";
import { formatSize } from "../../base/mod.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import type { ApiOptions } from "../api-connection.ts";
import { pollDelay } from "../poll-delay.ts";
import { safeText } from "../safe-text.ts";
import {
  addDestinationCommands,
  addDestinationOptions,
  counted,
  namedCommand,
  parseCount,
  pathOf,
  payloadCell,
  printList,
  requestJson,
} from "./destinations.ts";

interface ReadOptions extends ApiOptions {
  readonly from: string;
  readonly until?: string;
  readonly filter?: string;
  readonly count?: number;
}

interface MessagePage {
  readonly items: readonly ApiSchemas["StreamMessage"][];
  readonly next: string | null;
  readonly nextOffset: number;
  readonly skipped: number;
}

const pageSize = 500;

/** Interval at which `tail` asks for new messages. */
const pollMilliseconds = 250;

const more = `
Examples:
  akasa streams                                list the streams, with size and readers
  akasa streams create telemetry --filter "plant/#" --max-age-seconds 604800
  akasa streams read telemetry --from since:15m --filter "plant/7/#"
  akasa streams tail telemetry                 print the last 10 messages, then new messages
  akasa streams readers telemetry              show how far each reader is behind
`;

/** `akasa streams` */
export function addStreams(program: Command): void {
  const streams = program
    .command("streams")
    .description("Manage and read the streams of a running broker.")
    .addHelpText("after", more);
  addDestinationCommands<ApiSchemas["Stream"]>(streams, "stream", {
    head: ["MESSAGES", "SIZE", "READERS", "LAG"],
    rowOf: ({ messages, bytes, readers, lagMax }) => [`${messages}`, formatSize(bytes), `${readers}`, `${lagMax}`],
  });
  for (const [mode, description, from] of [
    ["read", "Print the messages of a stream.", "earliest"],
    ["tail", "Print the last messages of a stream, and then new messages.", "last:10"],
  ] as const) {
    const positions = "earliest, latest, offset:N, last:N, since:2026-01-01T00:00:00Z or since:15m";
    const command = namedCommand(streams, mode, description)
      .option("--from <position>", positions, from)
      .option("--filter <filter>", "print only the topics that match")
      .addOption(new Option("--count <number>", "exit after this many messages").argParser(parseCount));
    if (mode === "read") command.option("--until <end>", "stop before offset:N, a time, or an age such as 15m");
    addDestinationOptions(command).action((name: string, options: ReadOptions) => printMessages(name, mode, options));
  }
  const readers = namedCommand(streams, "readers", "List the readers of a stream, highest lag first.");
  addDestinationOptions(readers).action((name: string, options: ApiOptions) =>
    printList<ApiSchemas["StreamReader"]>(options, `${pathOf("stream", name)}/readers?limit=1000`, {
      head: ["CLIENT", "FILTER", "STATE", "OFFSET", "LAG", "INFLIGHT", "SKIPPED"],
      rowOf: ({ clientId, filter, online, offset, lag, inflight, skipped }) => [
        safeText(clientId),
        safeText(filter),
        online ? "connected" : "offline",
        ...[offset, lag, inflight, skipped].map(String),
      ],
    }),
  );
}

async function printMessages(name: string, mode: "read" | "tail", options: ReadOptions): Promise<void> {
  const { from, until, filter } = options;
  let range: Record<string, string> = { from, ...(until === undefined ? {} : { until }) };
  for (let left = options.count ?? Infinity; left > 0;) {
    const query = new URLSearchParams({ ...range, limit: String(Math.min(left, pageSize)) });
    if (filter !== undefined) query.set("filter", filter);
    const page = await requestJson<MessagePage>(options, `${pathOf("stream", name)}/messages?${query.toString()}`);
    if (page.skipped > 0)
      process.stderr.write(`akasa: skipped ${counted(page.skipped, "deleted or corrupt message")}\n`);
    const lines = page.items.map((item) =>
      options.json === true
        ? `${JSON.stringify(item)}\n`
        : `${item.offset}  ${item.time}  ${safeText(item.topic)}  ${payloadCell(item)}\n`,
    );
    if (lines.length > 0 && !process.stdout.write(lines.join(""))) await once(process.stdout, "drain");
    left -= lines.length;
    if (page.next === null && mode === "read") return;
    if (page.next === null && left > 0) await pollDelay(pollMilliseconds);
    range = page.next === null ? { from: `offset:${page.nextOffset}` } : { after: page.next };
  }
}
