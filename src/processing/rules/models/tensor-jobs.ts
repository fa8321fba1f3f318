// Both ends of a model call whose expressions are evaluated outside the model's thread. A flow does that, because its
// expressions read the variables of earlier steps. The tensors travel as the payloads of a batch.
import { deserialize, serialize } from "node:v8";

import type { MessageNames } from "../expressions/message-names.ts";
import type { Outcome, ThreadMessage } from "../thread/batch.ts";
import { GuestTrap } from "../wasm/guest.ts";
import type { GuestResult } from "../wasm/guest-message.ts";
import type { LiveModel } from "./live-model.ts";
import type { ModelJob } from "./model-batches.ts";
import { type InputExpressions, modelInputOf, outputValuesOf } from "./model-expressions.ts";
import type { ModelInput } from "./tensors.ts";

type Body = Pick<ThreadMessage, "payload" | "payloadStart" | "payloadEnd">;

const header = { topic: "", qos: 0, retain: false, properties: Buffer.alloc(0) } as const;
const request = { ...header, id: 0, at: 0, publisherId: "", userName: "", tenant: "", expirySeconds: -1 } as const;
const response = { ...header, source: 0, kind: "changed", reasonCode: 0 } as const;

/** Runs a model on one message, and returns the variables with its outputs. Rejects if only this message fails. */
export async function infer(
  model: LiveModel,
  input: InputExpressions,
  names: MessageNames,
): Promise<Record<string, unknown>> {
  const { signature } = model;
  const message = { ...request, ...bodyOf(modelInputOf(input, names, signature)) };
  // A closed flow ignores its results, and must not keep a slow model busy.
  const check = (): GuestTrap | null => (model.isClosed ? new GuestTrap("disabled", "the flow is closed") : null);
  const outcome = await new Promise<Outcome>((resolve) => model.run(message, { check, onOutcome: resolve }));
  if (outcome instanceof Error) throw outcome;
  return outputValuesOf(valueIn(outcome as GuestResult & Body) as unknown[], signature);
}

/** The job for a message from {@link infer}. */
export function tensorJobOf(message: ThreadMessage): ModelJob {
  return { input: valueIn(message) as ModelInput, finish: (output) => ({ ...response, ...bodyOf(output) }) };
}

function bodyOf(value: unknown): Body {
  const payload = serialize(value);
  return { payload, payloadStart: 0, payloadEnd: payload.length };
}

function valueIn({ payload, payloadStart, payloadEnd }: Body): unknown {
  return deserialize(payload.subarray(payloadStart, payloadEnd));
}
