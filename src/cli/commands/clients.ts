import { type Command, Option } from "commander";
import { formatSize, nameInPath } from "../../base/mod.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import { addTenantOptions, type ApiOptions, callApi, listItems, nameWithTenant, printCsv } from "../api-connection.ts";
import { printItems } from "../output/print-items.ts";
import { safeText } from "../safe-text.ts";

interface ClientsOptions extends ApiOptions {
  readonly state?: string;
  readonly search?: string;
  readonly contains?: string;
  readonly text?: string;
  readonly csv?: boolean;
}

type ClientItem = ApiSchemas["Client"];

/** `akasa clients`, `akasa disconnect` and `akasa tenants` */
export function addClients(program: Command): void {
  const list = program
    .command("clients")
    .description("List the clients of a running broker.")
    .addOption(new Option("--state <state>", "filter by state").choices(["connected", "offline"]))
    .option("--search <text>", "filter by client identifier prefix")
    .option("--contains <text>", "filter by client identifier substring")
    .option("--text <text>", "search client identifier, user name and address, ignoring case")
    .option("--csv", "print CSV, for spreadsheets");
  addTenantOptions(list).action(listClients);
  const disconnect = program
    .command("disconnect")
    .description("Disconnect a client from a running broker.")
    .argument("<client>", "client identifier")
    .option("--reason <text>", "reason string sent to MQTT 5.0 clients");
  addTenantOptions(disconnect).action(disconnectClient);
  addTenantOptions(program.command("tenants").description("List the tenants of a running broker.")).action(listTenants);
}

async function listClients(options: ClientsOptions): Promise<void> {
  const { state, search, contains, text } = options;
  const query = { state, search, contains, text };
  if (options.csv === true) {
    await printCsv(options, "/clients", query);
    return;
  }
  await printItems(listItems<ClientItem>(options, "/clients", query), {
    json: options.json,
    head: ["CLIENT", "STATE", "USER", "ADDRESS", "SUBSCRIPTIONS", "QUEUED"],
    rowOf({ clientId, tenant, connected, userName, address, subscriptions, queuedMessages, heldBackIn, heldBackOut }) {
      const status = connected ? (heldBackIn || heldBackOut ? "throttled" : "connected") : "offline";
      const cells = [nameWithTenant(clientId, tenant), status, safeText(userName ?? "-"), address ?? "-"];
      return [...cells, String(subscriptions), String(queuedMessages)];
    },
  });
}

async function disconnectClient(clientId: string, options: ApiOptions & { readonly reason?: string }): Promise<void> {
  const query = options.reason === undefined ? "" : `?reason=${encodeURIComponent(options.reason)}`;
  await callApi(options, `/clients/${nameInPath(clientId)}${query}`, { method: "DELETE" });
  if (options.json !== true) process.stdout.write(`${safeText(clientId)} is disconnected\n`);
}

async function listTenants(options: ApiOptions): Promise<void> {
  const response = await callApi(options, "/tenants");
  const { items } = (await response.json()) as { readonly items: readonly ApiSchemas["Tenant"][] };
  await printItems(items, {
    json: options.json,
    head: ["TENANT", "CLIENTS", "SESSIONS", "QUEUED BYTES", "RETAINED BYTES", "RECEIVED", "SENT"],
    rowOf: ({ tenant, clients, sessions, queuedBytes, retainedBytes, messagesReceived, messagesSent }) =>
      [
        tenant,
        clients,
        sessions,
        formatSize(queuedBytes),
        formatSize(retainedBytes),
        messagesReceived,
        messagesSent,
      ].map(String),
  });
}
