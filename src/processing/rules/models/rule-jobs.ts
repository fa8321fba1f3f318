// Evaluates the expressions of a rule in its model's thread, so that the clients' thread need not parse the payload.
import { inspect } from "node:util";

import { assert, errorSummary, silentLogger, systemClock, type Timer } from "../../../foundation/base/mod.ts";
import { decodeForwardedProperties, encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import type { Properties, Qos } from "../../../foundation/protocol/mod.ts";
import { bufferOf } from "../decoders/decoded-value.ts";
import { watchProtoFiles } from "../decoders/watch-proto-files.ts";
import { type CompiledRule, compileRule, type RuleModel } from "../engine/compile-rule.ts";
import { isClearing, resultOf, textOf } from "../engine/expression-failure.ts";
import { bytesOf, changesOf } from "../engine/message-changes.ts";
import { decodedMessage } from "../engine/rule-decoding.ts";
import { MessageNames, type NamedMessage } from "../expressions/message-names.ts";
import type { Outcome, ThreadMessage } from "../thread/batch.ts";
import { GuestTrap, type TrapReason } from "../wasm/guest.ts";
import type { GuestResult } from "../wasm/guest-message.ts";
import { ModelBatches, type PrepareJob } from "./model-batches.ts";
import type { ModelOutput } from "./model-call.ts";
import { isResultNaN, modelInputOf, NaNResult, outputsByName } from "./model-expressions.ts";
import type { RuleSource } from "./model-requests.ts";
import type { ModelSession } from "./model-session.ts";
import { type RowRelation, type Signature, specText } from "./signature.ts";
import { type InputTensor, type ModelInput, valueOf } from "./tensors.ts";

/** A message of a batch, as expressions read it. */
class BatchedMessage implements NamedMessage {
  readonly topic: string;
  readonly qos: Qos;
  readonly retain: boolean;
  readonly publisherId: string;
  readonly tenant: string;
  readonly payloadBytes: number;
  readonly #message: ThreadMessage;

  constructor(message: ThreadMessage) {
    this.topic = message.topic;
    this.qos = message.qos;
    this.retain = message.retain;
    this.publisherId = message.publisherId;
    this.tenant = message.tenant;
    this.payloadBytes = message.payloadEnd - message.payloadStart;
    this.#message = message;
  }

  get payload(): Buffer {
    return this.#message.payload.subarray(this.#message.payloadStart, this.#message.payloadEnd);
  }

  get payloadText(): string {
    return this.#message.payload.toString("utf8", this.#message.payloadStart, this.#message.payloadEnd);
  }

  get properties(): Readonly<Properties> {
    const { properties, expirySeconds } = this.#message;
    const forwarded = decodeForwardedProperties(properties, 0, properties.length);
    return expirySeconds < 0 ? forwarded : { ...forwarded, messageExpiryInterval: expirySeconds };
  }
}

/** The variables of a message, with the outputs of the model. */
class ModelNames extends MessageNames {
  /** The outputs, or why there are none. */
  result: { readonly values: ModelOutput; readonly signature: Signature } | { readonly error: unknown } | null = null;

  get output(): unknown {
    return this.#known().values[0];
  }

  get outputs(): unknown {
    return outputsByName(this.#known().values, this.#known().signature);
  }

  #known(): { readonly values: ModelOutput; readonly signature: Signature } {
    assert(this.result !== null, "an input cannot read an output");
    if ("error" in this.result) throw this.result.error;
    return this.result;
  }
}

/** Maps messages to the inputs of a model, and its outputs to verdicts. */
export class RuleJobs {
  readonly #rule: CompiledRule;
  readonly #model: RuleModel;
  readonly #signature: Signature;
  readonly #refused: GuestResult;
  readonly #batches: ModelBatches<ThreadMessage, Outcome>;
  readonly #protoWatch: Timer | null;
  #tensorLog: string[] | null = null;

  constructor({ options, from }: RuleSource, session: ModelSession, rows: RowRelation) {
    this.#rule = compileRule(options, from);
    assert(this.#rule.model !== null, "the rule must have a model");
    this.#model = this.#rule.model;
    this.#signature = { ...session.signature, rowsInteract: rows === "interacting" };
    const isBatched = rows === "independent" && options.batched !== false;
    this.#batches = new ModelBatches(session, (message) => this.#prepare(message), { isBatched });
    const { protoFiles, decoder } = this.#rule;
    // The shard watches the same files, and reports their errors.
    this.#protoWatch =
      protoFiles.length === 0 ? null : watchProtoFiles(() => decoder, { clock: systemClock, logger: silentLogger });
    const unused = { qos: 0, retain: false, topic: null, payload: null, properties: null } as const;
    const { reasonCode } = this.#rule.refusal;
    this.#refused = { ...unused, source: 0, kind: "refused", reasonCode, payloadStart: 0, payloadEnd: 0 };
  }

  /** Returns the outcomes of the first messages. @param tensorLog receives the inputs and outputs of each message */
  run(messages: readonly ThreadMessage[], tensorLog: string[] | null): Promise<Outcome[]> {
    this.#tensorLog = tensorLog;
    return this.#batches.run(messages, systemClock);
  }

  close(): void {
    this.#protoWatch?.cancel();
  }

  #prepare(given: ThreadMessage): ReturnType<PrepareJob<ThreadMessage, Outcome>> {
    const message = new BatchedMessage(given);
    let names: ModelNames | undefined;
    try {
      const known = (names = this.#namesOf(message, given));
      const input = modelInputOf(this.#model.input, known, this.#signature);
      const finish = (values: ModelOutput): Outcome => {
        this.#tensorLog?.push(tensorLines(input, values, this.#signature));
        const error = isResultNaN(input, values, this.#model) ? new NaNResult() : null;
        known.result = error === null ? { values, signature: this.#signature } : { error };
        return this.#outcomeOf(known, message);
      };
      return { input, finish };
    } catch (error) {
      if (names === undefined || !isClearing(error, names)) return { outcome: trapOf("input", error) };
      // As in other rules, the guards decide whether a client may clear a retained message.
      names.result = { error };
      return { outcome: this.#outcomeOf(names, message) };
    }
  }

  #namesOf(message: NamedMessage, { at, userName }: ThreadMessage): ModelNames {
    const { decoder } = this.#rule;
    const origin = { ...this.#rule.origin, at, userName };
    if (decoder === null || (message.retain && message.payloadBytes === 0)) return new ModelNames(message, origin);
    const decoded = decoder.decode(message.payload);
    return new ModelNames(decodedMessage(message, decoded), { ...origin, decoded });
  }

  #outcomeOf(names: ModelNames, message: NamedMessage): Outcome {
    const { refuseUnless, dropUnless } = this.#model;
    let stage: TrapReason = "refuse_unless";
    try {
      if (refuseUnless !== null && !resultOf(refuseUnless, names)) return this.#refused;
      stage = "drop_unless";
      if (dropUnless !== null && !resultOf(dropUnless, names)) return "dropped";
      stage = "change";
      return this.#rule.hasChanges ? this.#changed(names, message) : null;
    } catch (error) {
      return trapOf(stage, error);
    }
  }

  #changed(names: ModelNames, message: NamedMessage): GuestResult {
    const changes = changesOf(this.#rule, names, message);
    const payload = changes.payload === undefined ? null : bufferOf(bytesOf(changes.payload));
    return {
      source: 0,
      kind: "changed",
      qos: changes.qos ?? message.qos,
      retain: changes.retain ?? message.retain,
      reasonCode: 0,
      topic: changes.topic ?? null,
      payload,
      payloadStart: 0,
      payloadEnd: payload?.length ?? 0,
      properties: changes.properties === undefined ? null : encodeForwardedProperties(changes.properties),
    };
  }
}

function trapOf(reason: TrapReason, error: unknown): GuestTrap {
  return new GuestTrap(reason, textOf(error), errorSummary(error));
}

function tensorLines(input: ModelInput, output: ModelOutput, { inputs, outputs }: Signature): string {
  const shown = (value: unknown, type: string): string => {
    const maxArrayLength = Array.isArray(value) && Array.isArray(value[0]) ? 4 : 16;
    const text = inspect(value, { maxArrayLength, depth: 4, compact: true, breakLength: Infinity });
    return type.includes("int") ? text.replaceAll(/(?<=\d)n/g, "") : text;
  };
  return [
    ...inputs.map((spec, index) => {
      const { values, dims } = input[index] as InputTensor;
      return `input ${specText(spec)}: ${shown(valueOf(values, spec.type, dims), spec.type)}`;
    }),
    ...outputs.map((spec, index) => `output ${specText(spec)}: ${shown(output[index], spec.type)}`),
  ].join("\n");
}
