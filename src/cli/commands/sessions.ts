import { type Command, Option } from "commander";
import { formatDuration, formatSize, nameInPath } from "../../base/mod.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import { addTenantOptions, type ApiOptions, callApi, listItems, nameWithTenant } from "../api-connection.ts";
import { printItems } from "../output/print-items.ts";
import { payloadText } from "../output/payload-text.ts";
import { safeText, tableLines } from "../safe-text.ts";

type SessionItem = ApiSchemas["Client"];

type SubscriptionItem = ApiSchemas["Subscription"];

type Queue = ApiSchemas["ClientQueue"];

const more = `
Examples:
  akasa sessions --state offline    list offline sessions with queue size and expiry
  akasa sessions show meter-17      show subscriptions and the next queued messages
  akasa sessions end meter-17       delete the session and disconnect its client
`;

/** `akasa sessions` */
export function addSessions(program: Command): void {
  const sessions = program
    .command("sessions")
    .description("Manage the sessions of a running broker.")
    .addHelpText("after", more);
  const list = sessions
    .command("list", { isDefault: true })
    .description("List the sessions and their queue sizes.")
    .addOption(new Option("--state <state>", "filter by client state").choices(["connected", "offline"]))
    .option("--search <text>", "filter by client identifier prefix");
  addTenantOptions(list).action(listSessions);
  const show = sessions
    .command("show")
    .description("Show the subscriptions and next queued messages of a session.")
    .argument("<client>", "client identifier")
    .option("--payloads", "include payloads");
  addTenantOptions(show).action(showSession);
  const end = sessions
    .command("end")
    .description("Delete a session with its subscriptions and queued messages.")
    .argument("<client>", "client identifier");
  addTenantOptions(end).action(async (clientId: string, options: ApiOptions) => {
    await callApi(options, `/clients/${nameInPath(clientId)}?session=true`, { method: "DELETE" });
    if (options.json !== true) process.stdout.write(`the session of ${safeText(clientId)} has ended\n`);
  });
}

type ListOptions = ApiOptions & { readonly state?: string; readonly search?: string };

function listSessions({ state, search, ...options }: ListOptions): Promise<void> {
  return printItems(listItems<SessionItem>(options, "/clients", { state, search }), {
    json: options.json,
    head: ["CLIENT", "STATE", "SUBSCRIPTIONS", "QUEUED", "BYTES", "UNACKNOWLEDGED", "ENDS"],
    rowOf(item) {
      const { clientId, connected, subscriptions, queuedMessages, queuedBytes, inflightMessages } = item;
      const numbers = [subscriptions, queuedMessages, formatSize(queuedBytes), inflightMessages].map(String);
      return [nameWithTenant(clientId, item.tenant), connected ? "connected" : "offline", ...numbers, endOf(item)];
    },
  });
}

function endOf({ connected, sessionExpirySeconds: seconds, endsInSeconds }: SessionItem): string {
  if (seconds === null) return "never";
  if (!connected) return `in ${formatDuration(endsInSeconds ?? seconds)}`;
  return seconds === 0 ? "with the connection" : `${formatDuration(seconds)} after the connection`;
}

async function showSession(clientId: string, options: ApiOptions & { readonly payloads?: boolean }): Promise<void> {
  const path = `/clients/${nameInPath(clientId)}`;
  const subscriptions: SubscriptionItem[] = [];
  for await (const item of listItems<SubscriptionItem>(options, `${path}/subscriptions`, {})) subscriptions.push(item);
  const response = await callApi(options, `${path}/queue${options.payloads === true ? "?payloads=true" : ""}`);
  const queue = (await response.json()) as Queue;
  if (options.json === true) {
    process.stdout.write(`${JSON.stringify({ subscriptions, queue })}\n`);
    return;
  }
  const filters = subscriptions.map(({ filter, qos }) => [safeText(filter), String(qos)]);
  const messages = queue.items.map(({ topic, qos, state = "", payloadBytes, payload, encoding }) => {
    const shown = payload === null ? formatSize(payloadBytes) : payloadText({ payload, encoding });
    return [safeText(topic), String(qos), state, shown];
  });
  const lines = [
    ...tableLines([["FILTER", "QOS"], ...filters]),
    "",
    ...tableLines([["TOPIC", "QOS", "STATE", "PAYLOAD"], ...messages]),
  ];
  const others = queue.queuedMessages - queue.items.length;
  process.stdout.write(`${lines.join("\n")}\n${others > 0 ? `and ${others} more\n` : ""}`);
}
