// Turns the rejections of one message into dead letters, so that a retry repeats only the rejected parts.
import type { BatchMessage } from "../batch.ts";
import { type PartAddress, type PlainMessage, plainMessageOf, type RetryPoint } from "../retry-envelope.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { storedTimeOf } from "../steps/stored-time.ts";

/** One dead letter of a message that a module or `for_each` has processed. */
export interface DeadPart {
  /** The result of the last module. Absent: the queued message. */
  readonly message?: PlainMessage;
  readonly retry: RetryPoint;
  readonly reason: string;
}

/** A message that becomes a dead letter. */
export interface DeadMessage {
  /** Index in the batch. */
  readonly index: number;
  /** Stored with the dead letter. It may quote the payload. */
  readonly reason: string;
  /** If present, these become the dead letters, instead of the message itself. */
  readonly parts?: readonly DeadPart[];
}

/** A rejected message or part. */
export interface Rejection {
  readonly message: StepMessage;
  /** It may quote the payload. */
  readonly reason: string;
  /** Replaces the reason in the log and for viewers. */
  readonly summary?: string | undefined;
}

/**
 * The dead letter of a `for_each` part contains the whole message, because later expressions may read it. Beyond this
 * many bytes of copies, several parts share a dead letter.
 */
const copiedBytesMax = 256 * 1024;

/** The addresses of a dead letter's parts must fit in a user property. */
const partsPerLetterMax = 500;

const shownElementBytes = 200;

/** Keeps only what a dead letter needs. The decoded payloads of a whole batch may not fit in memory. */
export function withoutValues(rejection: Rejection): Rejection {
  return { ...rejection, message: rejection.message.withoutValues(shownElementBytes) };
}

/** @param redact removes the connection's secrets from a reason */
export function deadMessageOf(
  index: number,
  queued: BatchMessage,
  rejections: readonly Rejection[],
  redact: (text: string) => string,
): DeadMessage {
  const reason = redact(rejections.at(-1)?.reason ?? "");
  const dead = { index, reason };
  const isWhole = ({ message: { source } }: Rejection): boolean =>
    source.checkpoint === undefined && source.path === undefined && source.windows === undefined;
  if (rejections.every(isWhole)) return dead;
  const parts: DeadPart[] = [];
  for (const [checkpoint, group] of Map.groupBy(rejections, ({ message }) => message.source.checkpoint)) {
    const { publication } = checkpoint ?? queued;
    const content = checkpoint && { message: plainMessageOf(publication) };
    const { id, modules } = checkpoint ?? { id: queued.retry?.id ?? queued.number, modules: 0 };
    const stored = checkpoint === undefined ? queued.retry?.time : checkpoint.time && storedTimeOf(checkpoint.time);
    const time = stored !== undefined && { time: stored };
    const result = group[0]?.message.source.result;
    const point = { id, modules, ...time, ...(result && { result }) };
    const size = Math.min(partsPerLetterMax, Math.ceil((group.length * publication.keptBytes) / copiedBytesMax) || 1);
    for (let start = 0; start < group.length; start += size) {
      const some = group.slice(start, start + size);
      const addresses = some.flatMap(({ message }) => addressesOf(message));
      const completed = some.flatMap(({ message }) => Object.entries(message.source.windows ?? {}));
      const windows = completed.length > 0 && { windows: Object.fromEntries(completed) };
      const retry = { ...point, ...windows, ...(addresses.length > 0 && { parts: addresses }) };
      parts.push({ ...content, retry, reason: redact(reasonOf(some)) });
    }
  }
  return { ...dead, parts };
}

/** Empty for a message that `for_each` has not split. */
function addressesOf({ id, source: { path = [], sizes = [], retried } }: StepMessage): readonly PartAddress[] {
  // A retry that fails before the innermost `for_each` still concerns only the parts that it was for.
  if (retried !== undefined)
    return retried.map((inner) => ({
      id: inner.id,
      path: [...path, ...inner.path],
      sizes: [...sizes, ...(inner.sizes ?? [])],
    }));
  return path.length === 0 ? [] : [{ id, path, sizes }];
}

function reasonOf([first, ...others]: readonly Rejection[]): string {
  const path = first?.message.source.path;
  if (first === undefined || path === undefined) return first?.reason ?? "";
  const shown = first.message.publication.payload.toString("utf8", 0, shownElementBytes).toWellFormed();
  const more = others.length === 0 ? "" : ` and ${others.length} more`;
  return `for_each element ${path.join(".")} (${shown})${more}: ${first.reason}`;
}
