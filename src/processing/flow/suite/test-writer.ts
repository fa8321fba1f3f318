import { systemClock } from "../../../foundation/base/mod.ts";
import { encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import { topicName } from "../../../foundation/protocol/mod.ts";
import { Publication } from "../../../storage/store/mod.ts";
import { BatchWriter } from "../batch.ts";
import type { Settings, StepDefinition } from "../definition/flow-definition.ts";
import { FlowSteps } from "../steps/flow-steps.ts";
import { FlowWriter, type WriterUpdate } from "../worker/flow-writer.ts";
import { completeSettings, expressionsOf, openDriver, overlapOf, type SinkType } from "../sinks/mod.ts";

/** A flow writer, with the updates that it has reported. */
export interface TestWriter extends AsyncDisposable {
  readonly writer: FlowWriter;
  readonly updates: WriterUpdate[];
}

/** @param system its connection is read again on each reconnect */
export function openWriter(
  name: SinkType,
  system: { readonly connection: Settings; readonly target: Settings },
  timeoutMilliseconds = 20_000,
  steps: readonly StepDefinition[] = [],
): TestWriter {
  const { target } = completeSettings(name, system);
  const updates: WriterUpdate[] = [];
  const writer = new FlowWriter({
    steps: new FlowSteps(steps, expressionsOf(name, target)),
    open: (signal) => {
      const { connection } = completeSettings(name, system);
      return openDriver(name, { flow: "test", connection, target, signal });
    },
    overlap: overlapOf(name, target),
    timeoutMilliseconds,
    clock: systemClock,
    onUpdate: (one) => void updates.push(one),
  });
  return { writer, updates, [Symbol.asyncDispose]: () => writer.close() };
}

/** When the messages of {@link batchOf} arrived. */
export const arrivedAt: number = Date.UTC(2026, 11, 20);

/**
 * A batch of messages with these payloads.
 * @param first number of the first one
 * @param messageExpiryInterval seconds; default: they do not expire
 */
export function batchOf(payloads: readonly (string | Uint8Array)[], first: number, messageExpiryInterval = -1): Buffer {
  const batch = new BatchWriter();
  for (const [index, payload] of payloads.entries()) {
    const topic = { name: topicName("plant/press/reading"), bytes: Buffer.from("plant/press/reading") };
    const head = { qos: 1, retain: false, messageExpiryInterval, receivedAt: 0, publisherId: "sensor" } as const;
    const properties = encodeForwardedProperties({});
    const publication = new Publication({ topic, payload: Buffer.from(payload), properties, ...head });
    batch.add(publication, first + index, arrivedAt + first + index);
  }
  return batch.take();
}

/** Payloads with the numbers from `first` on. */
export function numbered(first: number, count: number): string[] {
  return Array.from({ length: count }, (_, index) =>
    JSON.stringify({ number: first + index, text: "a'b\"c\\ \n$1 ü" }),
  );
}
