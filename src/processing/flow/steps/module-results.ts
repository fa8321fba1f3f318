import type { Publication } from "../../../storage/store/mod.ts";
import { isStoredTopicName, localName, qualified, tenantOf } from "../../../foundation/protocol/mod.ts";
import { derivedId } from "./derived-ids.ts";
import { derivedMessagesMax, type ModuleResult, type StepModule } from "./step-module.ts";
import { StepMessage, type StepSource, topicIn, withParts } from "./step-message.ts";

/** A message that a step could not process. */
export interface StepFailure {
  readonly message: StepMessage;
  /** It may quote the payload. */
  readonly reason: string;
}

/** The results of one module for one batch. */
export interface ModuleOutput {
  /** Position of the module among the modules of its flow, starting at 1. */
  readonly position: number;
  /** Number of additional messages that all modules have derived from each message, by batch index. */
  readonly made: Map<number, number>;
  readonly results: StepMessage[];
  readonly failures: StepFailure[];
}

/** Failure reasons, by the batch index of the original message. */
export function problemsOf(failures: readonly StepFailure[]): Map<number, string> {
  return new Map(failures.map(({ message, reason }) => [message.source.place, reason]));
}

/** The messages for the next module call, beginning at `start`. Never empty. */
export function partOf(
  messages: readonly StepMessage[],
  start: number,
  size: number,
  together: StepModule["together"],
): readonly StepMessage[] {
  if (size === 1) return messages.slice(start, start + 1);
  const endMax = Math.min(messages.length, start + Math.min(size, together.messages));
  let [end, bytes] = [start, 0];
  while (end < endMax) {
    bytes += messages[end]?.publication.keptBytes ?? 0;
    if (end > start && bytes > together.bytes) break;
    end++;
  }
  return start === 0 && end === messages.length ? messages : messages.slice(start, end);
}

/** Adds a module's results to the output. Null passes all messages on unchanged. */
export function addResults(
  returned: readonly ModuleResult[] | null,
  messages: readonly StepMessage[],
  output: ModuleOutput,
): void {
  const { position, made, results } = output;
  if (returned === null) {
    for (const message of messages) results.push(unchanged(message, position));
    return;
  }
  const start = results.length;
  const seen = new Uint8Array(messages.length);
  let failed: Map<StepMessage, string> | null = null;
  let [from] = messages;
  for (const result of returned) {
    // A new message is attributed to the preceding input, which gives it an id and a message to be acknowledged with.
    from = messages[result.source] ?? from;
    if (from === undefined) return;
    const { place, number } = from.source;
    if (result.kind === "refused") {
      (failed ??= new Map()).set(from, `a module refused the message with 0x${result.reasonCode.toString(16)}`);
    } else if (result.topic !== null && !isStoredTopicName(qualified(tenantAfter(from, result), result.topic))) {
      (failed ??= new Map()).set(from, "a module produced a topic that is too long for its tenant");
    } else if (seen[result.source] === 0) {
      seen[result.source] = 1;
      results.push(changed(from, from.id, result, position));
    } else {
      const count = (made.get(place) ?? 0) + 1;
      made.set(place, count);
      const id = derivedId(number, count);
      if (count <= derivedMessagesMax) results.push(changed(from, id, result, position));
      else
        (failed ??= new Map()).set(from, `a module produced more than ${derivedMessagesMax} messages from one input`);
    }
  }
  if (failed !== null) withdraw(failed, start, output);
}

/** A retry runs a failed input through the module again, so its results from `start` on must not be written now. */
function withdraw(failed: ReadonlyMap<StepMessage, string>, start: number, { results, failures }: ModuleOutput): void {
  const ids = new Set<unknown>(Array.from(failed.keys(), ({ id }) => id));
  for (const result of results.splice(start)) if (!ids.has(result.source.checkpoint?.inputId)) results.push(result);
  for (const [message, reason] of failed) failures.push({ message, reason });
}

const nothing = Buffer.alloc(0);

function sourceAfter(from: StepMessage, id: number | bigint, publication: Publication, modules: number): StepSource {
  const { place, number, retried, time, limit, result } = from.source;
  const checkpoint = { modules, id, publication, inputId: from.id, time };
  const source = { place, number, time, limit, result, checkpoint };
  // The module was inserted before the `for_each` step after the parts were rejected.
  return retried === undefined || id !== from.id ? source : { ...source, retried };
}

function unchanged(from: StepMessage, position: number): StepMessage {
  return from.withSource(sourceAfter(from, from.id, from.publication, position));
}

function changed(from: StepMessage, id: number | bigint, result: ModuleResult, position: number): StepMessage {
  const isUnchanged = result.kind === "unchanged";
  if (isUnchanged && id === from.id) return unchanged(from, position);
  const publication = isUnchanged ? from.publication : publicationOf(from, result);
  return new StepMessage(sourceAfter(from, id, publication, position), id, publication);
}

/** A new message may summarize earlier inputs of any tenant, so it does not inherit the preceding input's tenant. */
function tenantAfter(from: StepMessage, { source, tenant }: ModuleResult): string | undefined {
  return source < 0 ? tenant : tenantOf(from.publication.topic.name);
}

function publicationOf(from: StepMessage, result: ModuleResult): Publication {
  const { source, payload, properties, qos, retain } = result;
  const isUnchanged = result.topic === null && source >= 0;
  const topic = isUnchanged
    ? null
    : topicIn(tenantAfter(from, result), result.topic ?? localName(from.publication.topic.name));
  const given = source < 0 ? { payload: nothing, properties: nothing } : {};
  return withParts(from.publication, {
    ...given,
    qos,
    retain,
    ...(topic === null ? {} : { topic }),
    ...(payload === null ? {} : { payload }),
    ...(properties === null ? {} : { properties: Buffer.from(properties) }),
  });
}
