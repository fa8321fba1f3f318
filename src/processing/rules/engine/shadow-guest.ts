import { isDeepStrictEqual } from "node:util";

import { errorSummary } from "../../../foundation/base/mod.ts";
import { resultLine, ShadowComparison, type ShadowStats, shownPayload } from "../shadow-comparison.ts";
import type { HookBroker, Message, RuleCounts } from "../../../mqtt/hooks/mod.ts";
import type { GuestGate } from "./guest-gate.ts";
import { type GuestVerdict, threadInputOf } from "./guest-verdict.ts";
import { bytesOf } from "./message-changes.ts";

/** Maximum kinds of differences to log, each once. All differences are counted. */
const loggedMax = 100;

/** A shadow in a thread skips messages while it lags by this many bytes. */
const lagBytesMax = 16 * 1024 * 1024;

/** The parts of a message that a difference shows. */
type Shown = Pick<Message, "topic" | "payload">;

/** The context for counting and logging a comparison. */
interface Dependencies {
  readonly broker: HookBroker;
  readonly counts: RuleCounts;
  readonly rule: string;
}

/** Runs a rule's shadow module on live messages, and compares its results with those of the active module. */
export class ShadowGuest {
  readonly gate: GuestGate;
  /** Time spent on comparisons since the caller last reset it. It is excluded from the rule's own timing. */
  elapsedMilliseconds = 0;
  readonly #comparison = new ShadowComparison();
  readonly #logged = new Set<string>();
  /** The version that {@link #logged} refers to. */
  #loggedOf = "";

  constructor(gate: GuestGate) {
    this.gate = gate;
  }

  read(): ShadowStats {
    this.#comparison.begin(this.gate.digest);
    return this.#comparison.read();
  }

  /** Runs the shadow module on the unchanged message and compares the verdicts. The message is not affected. */
  compare(given: GuestVerdict, message: Message, dependencies: Dependencies): void {
    const { clock } = dependencies.broker;
    const begin = clock.now();
    this.#compare(given, message, dependencies);
    this.elapsedMilliseconds += clock.now() - begin;
  }

  #compare(given: GuestVerdict, message: Message, dependencies: Dependencies): void {
    const { broker, counts } = dependencies;
    const comparison = this.#comparison;
    comparison.begin(this.gate.digest);
    const { gate } = this;
    // No message waits for a shadow module.
    if (
      gate.disabledFor(message, broker) !== null ||
      gate.mustWait(message, broker) ||
      gate.waitingBytes > lagBytesMax
    ) {
      counts.shadowFailed++;
      comparison.count("skipped");
      return;
    }
    const live = withCopy(given);
    const begin = broker.clock.now();
    const finish = (other: GuestVerdict | Error, shown: Shown): void => {
      comparison.begin(gate.digest);
      comparison.time(1, broker.clock.now() - begin);
      this.#count(live, other instanceof Error ? other : withCopy(other), shown, dependencies);
    };
    try {
      const input = gate.hasThread ? threadInputOf(message, broker) : null;
      if (input === null) finish(gate.run(message, broker), message);
      else gate.submit(input, broker, (other) => finish(other, input));
    } catch (error) {
      finish(error instanceof Error ? error : new Error(String(error)), message);
    }
  }

  #count(live: GuestVerdict, other: GuestVerdict | Error, message: Shown, dependencies: Dependencies): void {
    const { counts } = dependencies;
    const comparison = this.#comparison;
    if (other instanceof Error) {
      counts.shadowFailed++;
      comparison.count("failed");
    } else if (isDeepStrictEqual(other, live)) {
      counts.shadowEqual++;
      comparison.count("equal");
      return;
    } else {
      counts.shadowDifferent++;
      comparison.count("different");
    }
    this.#recordDifference(live, other, message, dependencies);
  }

  #recordDifference(
    live: GuestVerdict,
    other: GuestVerdict | Error,
    message: Shown,
    { broker, rule }: Dependencies,
  ): void {
    const { topic, payload } = message;
    this.#comparison.keep({ topic, payload: shownPayload(payload), live: fullTextOf(live), shadow: fullTextOf(other) });
    const fields = {
      rule,
      topic,
      live: textOf(live),
      shadow: other instanceof Error ? errorSummary(other) : textOf(other),
    };
    const { digest } = this.gate;
    if (digest !== this.#loggedOf) {
      this.#loggedOf = digest;
      this.#logged.clear();
    }
    const kind = `${fields.live} ${fields.shadow}`.replaceAll(/of \d+ bytes/gu, "");
    if (this.#logged.size === loggedMax || this.#logged.has(kind)) return;
    this.#logged.add(kind);
    broker.logger.info("shadow module result differs from active module", fields);
  }
}

/** Copies the payload out of the module's memory, which the next message overwrites. */
function withCopy(verdict: GuestVerdict): GuestVerdict {
  if (verdict === null || typeof verdict === "string" || "refusedWith" in verdict) return verdict;
  return verdict.payload === undefined ? verdict : { ...verdict, payload: Buffer.from(bytesOf(verdict.payload)) };
}

/** Describes a verdict for the log, without the payload. */
function textOf(verdict: GuestVerdict | Error): string {
  if (verdict === null) return "passed";
  if (verdict === "dropped") return "dropped";
  if (verdict instanceof Error) return verdict.message;
  if ("refusedWith" in verdict) return `refused with 0x${verdict.refusedWith.toString(16)}`;
  const { topic, payload } = verdict;
  const size = payload === undefined ? "" : `, payload of ${bytesOf(payload).length} bytes`;
  return `changed${topic === undefined ? "" : `, topic ${topic}`}${size}`;
}

/** Describes a verdict in full, for users who may read payloads. */
function fullTextOf(verdict: GuestVerdict | Error): string {
  if (verdict === null || verdict === "dropped" || verdict instanceof Error || "refusedWith" in verdict) {
    return textOf(verdict);
  }
  return resultLine({ ...verdict, payload: verdict.payload === undefined ? undefined : bytesOf(verdict.payload) });
}
