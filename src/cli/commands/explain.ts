// `akasa explain`: evaluates a request against the access file of a configuration, or on a running broker.

import { isIP } from "node:net";
import { Argument, type Command, InvalidArgumentError, Option } from "commander";

import { explain, noRules, readRuleFile, type RuleSet, type Subject } from "../../access/mod.ts";
import type { AccessQuestion } from "../../auth/mod.ts";
import { AkasaError } from "../../base/mod.ts";
import { clientListeners, type Config } from "../../config/mod.ts";
import { isReservedTopic, isTopicName, parseFilter } from "../../protocol/mod.ts";
import { addTenantOptions, type ApiOptions, callApi } from "../api-connection.ts";
import { asConfigError } from "../config-error.ts";
import { predictConfiguredTopic } from "../explain-target.ts";
import { loadConfigFile } from "../load-config-file.ts";
import { safeText } from "../safe-text.ts";

interface ExplainOptions extends ApiOptions {
  readonly config?: string;
  readonly user?: string;
  readonly password?: string;
  readonly client: string;
  readonly group: readonly string[];
  readonly topic?: string;
  readonly address?: string;
  readonly listener?: string;
  readonly qos?: string;
  readonly publisher?: string;
  readonly retain?: true;
}

interface ExplainResult {
  readonly allowed: boolean;
  readonly explanation: string;
  /** True if the explanation quotes a rule with its file and line. */
  readonly isRule?: boolean;
  /** Additional fields from the API, passed through to --json. */
  readonly [name: string]: unknown;
}

const more = `
  akasa explain subscribe --config akasa.yaml --user ann --client panel-7 --topic 'devices/+/state'
  allowed by access.acl:12: allow subscribe devices/# user=ann

With --config, checks the rules in the file with the same code as the broker. Rules that a token or an HTTP
authenticator supplies for a client come before them, and are not included here.

  akasa explain connect --client panel-7 --address 192.0.2.7
  denied: 192.0.2.7 is banned for 4 min after failed logins

Without --config, queries a running broker, which also checks bans, limits, hooks and authentication. A connected client
is evaluated with its actual identity, unless --user, --group, --address or --listener override it. receive reports
whether the client would currently receive a message on the topic. Without --password, connect uses the client's
current connection or last attempt, and reports a refusal such as a wrong password.

The exit code is 0 whether the action is allowed or denied.
`;

/** `akasa explain` */
export function addExplain(program: Command): void {
  const collect = (value: string, all: readonly string[]): string[] => [...all, value];
  const command = program
    .command("explain")
    .description("Explain why a client action is allowed or denied.")
    .addArgument(new Argument("<action>", "the request").choices(["publish", "subscribe", "receive", "connect"]))
    .option("-c, --config <file>", "evaluate the acl.file of this configuration instead of querying a broker")
    .option("--user <name>", "authenticated user name (default: none)")
    .option("--password <password>", "for connect, without --config: checks this password as well")
    .option("--client <id>", "client identifier", "")
    .option("--topic <topic>", "topic, or topic filter for subscribe")
    .option("--group <name>", "group of the user; may be repeated", collect, [])
    .option("--address <address>", "IP address of the client, or unix (default: 127.0.0.1)", clientAddress)
    .option("--listener <name>", "listener of the client (default: the first one)")
    .option("--retain", "for publish and receive, without --config: assume a retained message")
    .addOption(new Option("--qos <level>", "for publish and receive, without --config").choices(["0", "1", "2"]))
    .option("--publisher <id>", "for receive, without --config: client identifier of the publisher")
    .addHelpText("after", more);
  addTenantOptions(command).action(async (action: AccessQuestion["action"], options: ExplainOptions) => {
    const { config } = options;
    const result =
      config === undefined ? await explainOnBroker(action, options) : await explainFromConfig(config, action, options);
    const { isRule = false, ...output } = result;
    const isDelivery = action === "receive" && config === undefined;
    const [yes, no] = isDelivery ? ["delivered", "not delivered"] : ["allowed", "denied"];
    const text = `${output.allowed ? yes : no}${isRule ? " by" : ":"} ${safeText(output.explanation)}`;
    process.stdout.write(`${options.json === true ? JSON.stringify(output) : text}\n`);
  });
}

async function explainOnBroker(action: AccessQuestion["action"], options: ExplainOptions): Promise<ExplainResult> {
  const {
    client: clientId,
    user: userName,
    group,
    topic,
    address,
    listener,
    password,
    publisher: publisherId,
    retain,
  } = options;
  const groups = group.length === 0 ? undefined : group;
  const qos = options.qos === undefined ? undefined : Number(options.qos);
  const json = { action, clientId, topic, userName, groups, address, listener, password, qos, publisherId, retain };
  return (await (await callApi(options, "/explain", { method: "POST", json })).json()) as ExplainResult;
}

function clientAddress(text: string): string {
  if (isIP(text) !== 0 || text === "unix") return text;
  throw new InvalidArgumentError("Expected an IP address, or unix.");
}

/** @throws AkasaError `usage` if the listener does not exist */
function listenerOf({ listeners }: Config, wanted: string | undefined): string {
  const names = clientListeners(listeners).map(({ name }) => name);
  if (wanted === undefined || names.includes(wanted)) return wanted ?? names[0] ?? "mqtt";
  throw new AkasaError("usage", `--listener ${wanted}: there is none; there are ${names.join(", ")}`);
}

async function explainFromConfig(
  file: string,
  action: AccessQuestion["action"],
  options: ExplainOptions,
): Promise<ExplainResult> {
  const { password, qos, publisher, retain } = options;
  const brokerOnlyOption = Object.entries({ password, qos, publisher, retain }).find(
    ([, value]) => value !== undefined,
  )?.[0];
  if (brokerOnlyOption !== undefined)
    throw new AkasaError("usage", `--${brokerOnlyOption} is for a running broker, not --config`);
  const { config } = loadConfigFile(file);
  const listener = listenerOf(config, options.listener);
  const settings = clientListeners(config.listeners).find(({ name }) => name === listener)?.settings;
  const acl = { ...config.acl, ...settings?.acl };
  const question = questionOf(action, options.topic);
  if (question.action === "publish" && isReservedTopic(question.topic)) {
    return { allowed: false, explanation: "topics that begin with $SYS are reserved for the broker" };
  }
  if (acl.file === null && acl.default !== "deny") {
    return { allowed: true, explanation: "acl.file is not set, so all actions are allowed" };
  }
  const subject: Subject = {
    clientId: options.client,
    userName: options.user ?? null,
    groups: options.group,
    address: options.address ?? "127.0.0.1",
    listener,
    tenant: options.tenant ?? settings?.tenant ?? undefined,
    allowsSlash: acl.allow_slash_in_names,
  };
  const rules = rulesOf(acl);
  const evaluate = (request: AccessQuestion): ExplainResult => {
    const { allowed, line, text } = explain(rules, subject, request, acl.default ?? "deny");
    return line === 0
      ? { allowed, explanation: text }
      : { allowed, explanation: `${acl.file}:${line}: ${text}`, isRule: true };
  };
  const result = evaluate(question);
  if (question.action !== "publish" || !result.allowed) return result;
  const client = { id: subject.clientId, userName: subject.userName };
  const prediction = await predictConfiguredTopic(config, question.topic, client).catch((error: unknown) => {
    throw asConfigError(error);
  });
  const isChecked = acl.check_rewritten_topics || prediction.kind === "delayed";
  const unchecked = "is not checked, because acl.check_rewritten_topics is false";
  if (prediction.kind === "unknown" || !isTopicName(prediction.topic)) {
    return withNote(result, `if a hook changes the topic, the new topic ${isChecked ? "is checked too" : unchecked}`);
  }
  if (prediction.topic === question.topic) return result;
  const change = `a hook changes the topic to ${prediction.topic}`;
  if (!isChecked) return withNote(result, `${change}, which ${unchecked}`);
  return withNote(evaluate({ action: "publish", topic: prediction.topic }), change);
}

function withNote(result: ExplainResult, note: string): ExplainResult {
  return { ...result, explanation: `${result.explanation}; ${note}` };
}

function questionOf(action: AccessQuestion["action"], topic: string | undefined): AccessQuestion {
  if (action === "connect") return { action };
  if (topic === undefined) throw new AkasaError("usage", "--topic is missing");
  if (action === "subscribe") {
    const target = parseFilter(topic);
    if (target === null) throw new AkasaError("usage", `"${topic}" is not a topic filter`);
    return { action, target };
  }
  if (!isTopicName(topic)) throw new AkasaError("usage", `"${topic}" is not a topic name`);
  return { action, topic };
}

function rulesOf({ file, format, default: fallback }: Config["acl"]): RuleSet {
  if (file === null) return noRules();
  try {
    return readRuleFile(file, { format, fallback });
  } catch (error) {
    throw asConfigError(error);
  }
}
