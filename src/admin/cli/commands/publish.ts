// `akasa pub`: an MQTT publisher with the options of mosquitto_pub.

import { readFile } from "node:fs/promises";

import { type Command, InvalidArgumentError } from "commander";
import type { MqttClient } from "mqtt";

import { pause, systemClock, AkasaError, parseQuantity } from "../../../foundation/base/mod.ts";
import { isTopicName, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { addClientOptions, type ClientOptions, propertiesOf } from "../client-options.ts";
import { connectClient, connectionEnd, disconnect, keepReconnecting, unlessQuiet, unreachable } from "../client.ts";
import { ExitCode } from "../exit-code.ts";
import { payloadBytesMax, readInput } from "../read-text-file.ts";
import { CommandError } from "../report-error.ts";
import { SeriesPublisher } from "../series-publisher.ts";

interface PublishOptions extends ClientOptions {
  readonly topic?: string;
  readonly message?: string;
  readonly stdin?: boolean;
  readonly stdinLine?: boolean;
  readonly file?: string;
  readonly nullMessage?: boolean;
  readonly retain?: boolean;
  readonly repeat: number;
  readonly repeatDelay: number;
}

/** `akasa pub` */
export function addPublish(program: Command): void {
  const command = program
    .command("pub")
    .description(
      "Publish a message as an MQTT client, to any MQTT broker.\n\n" +
        "To publish with an API key instead of MQTT credentials, use akasa publish.",
    )
    .summary("Publish a message as an MQTT client.")
    // -h is the host here, as in other MQTT commands.
    .helpOption("--help", "show help")
    .option("-t, --topic <topic>", "topic, such as greetings/all")
    .option("-m, --message <text>", "the message; an empty one ('') with -r deletes a retained message")
    .option("-f, --file <file>", "read the message from a file")
    .option("-s, --stdin", "read the message from standard input")
    .option("-l, --stdin-line", "send each line of standard input as a message of its own")
    .option("-n, --null-message", "send an empty message")
    .option("-r, --retain", "retain the message for later subscribers")
    .option("--repeat <number>", "number of times to send the message", times, 1)
    .option("--repeat-delay <seconds>", "delay between repetitions, such as 0.5", delay, 0);
  addClientOptions(command)
    .addHelpText("after", "\nExample:\n  akasa pub -t greetings/all -m hello\n")
    .action((options) => unlessQuiet(options, () => publish(options)));
}

function times(text: string): number {
  const number = Number(text);
  if (Number.isSafeInteger(number) && number >= 1) return number;
  throw new InvalidArgumentError("Expected an integer of at least 1.");
}

function delay(text: string): number {
  const seconds = parseQuantity(text, "seconds") ?? Number(text);
  if (text.trim() !== "" && seconds >= 0 && seconds <= 1_000_000) return seconds;
  throw new InvalidArgumentError("Expected a number of seconds, or a duration such as 500ms.");
}

async function publish(options: PublishOptions): Promise<void> {
  const topic = options.topic ?? options.url?.topic;
  if (topic === undefined) throw new CommandError(ExitCode.usage, "a topic is required: -t TOPIC");
  if (!isTopicName(topic)) {
    throw new CommandError(
      ExitCode.usage,
      `"${topic}" is not a valid topic name: it must not be empty or contain + or #`,
    );
  }
  const messages = await messagesOf(options);
  const client = await connectClient(options);
  // A script may treat any output as a failure.
  if (process.stderr.isTTY && options.retain !== true && options.quiet !== true) noteUnmatched(client);
  try {
    // A series continues after an outage. A single message fails instead, so that a script can decide.
    const series = options.stdinLine === true || options.repeat > 1 ? new SeriesPublisher(client) : null;
    // The library's promise never settles if the connection ends first.
    const failures =
      series === null ? [connectionEnd(client, options)] : [keepReconnecting(client, options), series.failure];
    await Promise.race([sendAll(client, { topic, messages, options, series }), ...failures]);
    await disconnect(client, options);
  } catch (error) {
    client.end(true);
    throw error instanceof AkasaError ? error : unreachable(options, error);
  }
}

function noteUnmatched(client: MqttClient): void {
  client.on("packetreceive", function check(packet) {
    if (packet.cmd !== "puback" || packet.reasonCode !== ReasonCode.noMatchingSubscribers) return;
    client.off("packetreceive", check);
    process.stderr.write("akasa: published, but no subscriber, queue or flow matches the topic\n");
  });
}

interface PublishJob {
  readonly topic: string;
  readonly messages: AsyncIterable<Buffer> | Iterable<Buffer>;
  readonly options: PublishOptions;
  readonly series: SeriesPublisher | null;
}

async function sendAll(client: MqttClient, { topic, messages, options, series }: PublishJob): Promise<void> {
  const { publish: properties } = propertiesOf(options);
  const packetOptions = properties === undefined ? {} : { properties };
  const settings = { qos: options.qos, retain: options.retain === true, ...packetOptions };
  for await (const payload of messages) {
    for (let sent = 0; sent < options.repeat; sent++) {
      if (sent > 0 && options.repeatDelay > 0) await pause(systemClock, options.repeatDelay * 1000);
      await (series?.publish(topic, payload, settings) ?? client.publishAsync(topic, payload, settings));
    }
  }
}

/** Reads the payload before connecting. Lines of standard input are streamed. */
async function messagesOf(options: PublishOptions): Promise<PublishJob["messages"]> {
  const { message, file, stdin, stdinLine, nullMessage } = options;
  const given = [message !== undefined, file !== undefined, stdin, stdinLine, nullMessage].filter(Boolean);
  if (given.length !== 1) {
    throw new CommandError(
      ExitCode.usage,
      "specify one message source: -m TEXT, -s (standard input), -l (its lines), -f FILE or -n (empty)",
    );
  }
  if (stdinLine === true && options.repeat > 1) {
    throw new CommandError(ExitCode.usage, "--repeat cannot be combined with -l");
  }
  if (stdinLine === true) return lines();
  if (stdin === true) return [await readInput("-", payloadBytesMax)];
  return [file === undefined ? Buffer.from(message ?? "") : await readFile(file)];
}

/**
 * Splits standard input into lines of raw bytes. `node:readline` would also split at U+2028, which JSON can contain.
 */
async function* lines(): AsyncGenerator<Buffer> {
  let partialLine: Buffer[] = [];
  for await (const bytes of process.stdin as AsyncIterable<Buffer>) {
    let start = 0;
    for (let end = bytes.indexOf("\n"); end >= 0; end = bytes.indexOf("\n", start)) {
      yield lineOf([...partialLine, bytes.subarray(start, end)]);
      partialLine = [];
      start = end + 1;
    }
    if (start < bytes.length) partialLine.push(bytes.subarray(start));
  }
  if (partialLine.length > 0) yield lineOf(partialLine);
}

function lineOf(pieces: readonly Buffer[]): Buffer {
  const line = Buffer.concat(pieces);
  return line.at(-1) === 0x0d ? line.subarray(0, -1) : line;
}
