import { existsSync } from "node:fs";

import {
  type CheckedFile,
  checkOnly,
  contentBefore,
  contentOf,
  errorSummary,
  errorDetail,
  type FileWriter,
  pollFiles,
  previousOf,
  replaceChecked,
  type Timer,
  WatchedFile,
  AkasaError,
} from "../../base/mod.ts";
import { filterCovers, ReasonCode, type TopicName } from "../../protocol/mod.ts";
import { BirthTable } from "../decoders/birth-table.ts";
import type { Decoder } from "../decoders/decoder.ts";
import type { Expression } from "../expressions/expressions.ts";
import type { MessageNames } from "../expressions/message-names.ts";
import {
  type CountingHooks,
  drop,
  type Dropped,
  type HookBroker,
  type Message,
  noRuleCounts,
  OptionError,
  refuse,
  type Refused,
  type RuleChange,
  type RuleCounts,
  type RuleFile,
  type RuleOptions,
  type RuleReport,
  type TopicChanges,
  type TrialMessage,
} from "../../hooks/mod.ts";
import { ClientMessageNames } from "./client-message-names.ts";
import { type CompiledRule, compileRule } from "./compile-rule.ts";
import { GuestGate } from "./guest-gate.ts";
import { applyChanges, changesOf } from "./message-changes.ts";
import { MessageSamples } from "./message-samples.ts";
import { contentVariables, decodedMessage, RuleDecoding } from "./rule-decoding.ts";
import { type ExpressionsFile, expressionsFileOf, readExpressions, readExpressionsFile } from "./rule-file.ts";
import { RuleNotes } from "./rule-notes.ts";
import { clientControlOf, predictRuleTopic } from "./rule-topic.ts";
import { ShadowGuest } from "./shadow-guest.ts";
import { isClearing, isDataAbsent } from "./expression-failure.ts";

/** One in this many messages is timed. A power of two. */
const timedEvery = 64;

/** Implements one rule as a `beforePublish` hook, with its counters, file watching and shadow module. */
export class RuleHooks implements CountingHooks {
  readonly #compiled: CompiledRule;
  /** The rule's expression file; null for an inline rule. */
  readonly #source: ExpressionsFile | null;
  readonly #gate: GuestGate | null;
  readonly #shadow: ShadowGuest | null;
  readonly #notes = new RuleNotes();
  readonly #samples = new MessageSamples();
  readonly #decoding = new RuleDecoding();
  #protoWatch: Timer | null = null;
  #watched: WatchedFile<CompiledRule> | null = null;
  #name: string;
  #counts: RuleCounts = noRuleCounts();
  #calls = 0;
  #reported = false;
  #reportsAll = false;
  #onFilters: () => void = () => {};

  private constructor(compiled: CompiledRule, source: ExpressionsFile | null, gates: readonly (GuestGate | null)[]) {
    const [gate = null, shadow = null] = gates;
    this.#compiled = compiled;
    this.#source = source;
    this.#gate = gate;
    this.#shadow = shadow === null ? null : new ShadowGuest(shadow);
    this.#name = compiled.name;
  }

  /**
   * @param from base directory for file paths
   * @throws TypeError if an option or a file is invalid
   */
  static async open(options: RuleOptions, from: string): Promise<RuleHooks> {
    const source = expressionsFileOf(options, from);
    if (source !== null) return new RuleHooks(await inOption("file", () => readExpressionsFile(source)), source, []);
    const rule = compileRule(options, from);
    const { guest, shadow } = rule;
    const gate = guest === null ? null : await inOption("wasm", () => GuestGate.open(guest));
    return new RuleHooks(rule, null, [
      gate,
      shadow === null ? null : await inOption("shadow", () => GuestGate.open(shadow)),
    ]);
  }

  /** Compiles a draft of the rule file at `path`. @throws AkasaError if the draft is invalid */
  static ofExpressions(text: string, path: string): RuleHooks {
    // Use a fixed name: if the configuration names the rule, the file name need not be a valid rule name.
    const file = { path, name: "trial" };
    return new RuleHooks(readExpressions(text, { ...file, protoFiles: protoFilesIn(file) }), null, []);
  }

  async start(broker: HookBroker): Promise<void> {
    const source = this.#source;
    if (source !== null) {
      const options = {
        path: source.path,
        name: "rule file",
        read: () => readExpressionsFile(source),
        fields: () => ({}),
        stays: "the previous contents",
        onChange: () => this.#onFilters(),
      };
      this.#watched = await WatchedFile.open(options, broker);
    }
    // A rule file may get a `.proto` file later.
    if (source !== null || this.#rule.protoFiles.length > 0) {
      this.#protoWatch = pollFiles(broker.clock, () => this.#refreshDecoder(broker));
    }
    await this.#gate?.start(broker);
    await this.#shadow?.gate.start(broker);
  }

  #refreshDecoder({ logger }: HookBroker): void {
    try {
      this.#rule.decoder?.refresh();
    } catch (error) {
      const fields = { rule: this.#name, problem: errorDetail(error) };
      logger.error("invalid .proto file; keeping the previous version", fields);
    }
  }

  stop(): void {
    this.#protoWatch?.cancel();
    this.#watched?.close();
    this.#gate?.stop();
    this.#shadow?.gate.stop();
  }

  async ready(): Promise<void> {
    await this.#gate?.ready();
    await this.#shadow?.gate.ready();
  }

  handOver(): Uint8Array | BirthTable | null {
    if (this.#rule.decoder !== null) return this.#decoding.births;
    return this.#gate?.handOver() ?? null;
  }

  takeOver(state: unknown): void {
    if (state instanceof Uint8Array) this.#gate?.takeOver(state);
    if (state instanceof BirthTable) this.#decoding.births = state;
  }

  // These are accessors, because every own property of a hooks object must be a hook point.
  get ruleName(): string {
    return this.#name;
  }

  set ruleName(name: string) {
    this.#name = name;
  }

  get onFilters(): () => void {
    return this.#onFilters;
  }

  set onFilters(listener: () => void) {
    this.#onFilters = listener;
  }

  get topicChanges(): TopicChanges {
    return {
      clientControlled: () => clientControlOf(this.#rule),
      predict: (topic, client) =>
        this.matchesTopic(topic) ? predictRuleTopic(this.#rule, topic, client) : { kind: "known", topic },
    };
  }

  matchesTopic(topic: string): boolean {
    for (const filter of this.#rule.filters) if (filterCovers(filter, topic as TopicName)) return true;
    return false;
  }

  reportAll(): void {
    this.#reportsAll = true;
  }

  countIn(counts: RuleCounts): void {
    this.#counts = counts;
  }

  samples(): readonly TrialMessage[] {
    return this.#samples.take();
  }

  report(): RuleReport {
    const rule = this.#rule;
    const ofGate = (gate: GuestGate | null): RuleFile | null =>
      gate === null ? null : { ...fileReport(gate.options.file, gate.digest), isText: false };
    return {
      name: this.#name,
      filters: rule.filters,
      file:
        this.#source === null ? ofGate(this.#gate) : { ...fileReport(this.#source.path, rule.digest), isText: true },
      shadow: ofGate(this.#shadow?.gate ?? null),
      comparison: this.#shadow?.read() ?? null,
      counts: { ...this.#counts },
      problem: this.#notes.problem,
      last: this.#notes.take(),
    };
  }

  async change(change: RuleChange): Promise<void> {
    await this.#write(change, replaceChecked);
    await this.loadChanges();
  }

  check(change: RuleChange): Promise<CheckedFile> {
    return this.#write(change, checkOnly);
  }

  async loadChanges(): Promise<void> {
    await Promise.all([this.#watched?.reload(), this.#gate?.reload(), this.#shadow?.gate.reload()]);
  }

  async #write(change: RuleChange, write: FileWriter): Promise<CheckedFile> {
    const [source, gate, shadow] = [this.#source, this.#gate, this.#shadow?.gate ?? null];
    const path = change.action === "shadow" ? shadow?.options.file : (source?.path ?? gate?.options.file);
    if (path === undefined || (change.action === "promote" && shadow === null)) {
      const missing = change.action === "shadow" || change.action === "promote" ? "`shadow` module" : "file";
      throw new AkasaError("usage", `the rule ${this.#name} has no ${missing} in the configuration`);
    }
    const content =
      "content" in change
        ? change.content
        : await (change.action === "promote" ? contentOf(shadow?.options.file ?? "") : contentBefore(path));
    return write(path, content, async (candidate) => {
      const { protoFiles } = this.#rule;
      if (gate === null) readExpressionsFile({ path: candidate, name: this.#compiled.name, protoFiles });
      else await GuestGate.open({ ...gate.options, file: candidate });
    });
  }

  beforePublish(message: Message, broker: HookBroker): Refused | Dropped | null {
    if (!this.matchesTopic(message.topic)) return null;
    const rule = this.#rule;
    if (this.#samples.isSampling) this.#samples.note(message, broker.clock.wallTime());
    this.#calls = (this.#calls + 1) % timedEvery;
    const verdict =
      this.#calls === 0 ? this.#evaluateTimed(rule, message, broker) : this.#evaluate(rule, message, broker);
    if (this.#notes.isSampling) this.#notes.note(message, verdict);
    return verdict;
  }

  #evaluateTimed(rule: CompiledRule, message: Message, broker: HookBroker): Refused | Dropped | null {
    const shadow = this.#shadow;
    if (shadow !== null) shadow.elapsedMilliseconds = 0;
    const begin = broker.clock.now();
    const verdict = this.#evaluate(rule, message, broker);
    this.#counts.timed++;
    this.#counts.timedMilliseconds += broker.clock.now() - begin - (shadow?.elapsedMilliseconds ?? 0);
    return verdict;
  }

  get #rule(): CompiledRule {
    return this.#watched?.content ?? this.#compiled;
  }

  #evaluate(rule: CompiledRule, message: Message, broker: HookBroker): Refused | Dropped | null {
    const gate = this.#gate;
    if (gate !== null && !rule.hasCondition) return this.#runModule(gate, message, broker);
    const clearsRetained = message.retain && message.payloadBytes === 0;
    if (rule.decoder !== null && !clearsRetained) return this.#decodeAndApply(rule, rule.decoder, message, broker);
    return this.#apply(rule, new ClientMessageNames(message, rule.origin, broker.clock), message, broker);
  }

  #decodeAndApply(
    rule: CompiledRule,
    decoder: Decoder,
    message: Message,
    broker: HookBroker,
  ): Refused | Dropped | null {
    let names: MessageNames;
    try {
      const decoded = this.#decoding.decode(decoder, message, broker);
      names = new ClientMessageNames(
        message,
        { ...rule.origin, decoded },
        broker.clock,
        decodedMessage(message, decoded),
      );
    } catch (error) {
      return this.#undecodable(rule, error, message, broker);
    }
    return this.#apply(rule, names, message, broker);
  }

  #undecodable(rule: CompiledRule, error: unknown, message: Message, broker: HookBroker): Refused | Dropped | null {
    const { where, refuseUnless, dropUnless, onError } = rule;
    if (where !== null && !where.variables.some((name) => contentVariables.has(name))) {
      if (this.#scopeOf(rule, new ClientMessageNames(message, rule.origin, broker.clock), broker) === "skip")
        return null;
    }
    if (onError !== "pass" || (refuseUnless === null && dropUnless === null)) return this.#failed(error, broker);
    // A malformed payload must not bypass a condition.
    this.#report(error, broker);
    this.#counts[refuseUnless === null ? "dropped" : "refused"]++;
    return refuseUnless === null ? drop : rule.refusal;
  }

  #apply(rule: CompiledRule, names: MessageNames, message: Message, broker: HookBroker): Refused | Dropped | null {
    const gate = this.#gate;
    const counts = this.#counts;
    const scope = this.#scopeOf(rule, names, broker);
    if (scope === "skip") return null;
    if (scope === "fail") return this.#afterFailure("a rule has failed: its where condition cannot be evaluated");
    if (rule.refuseUnless !== null && !this.#isTrue(rule.refuseUnless, names, broker)) {
      counts.refused++;
      return rule.refusal;
    }
    if (rule.dropUnless !== null && !this.#isTrue(rule.dropUnless, names, broker)) {
      counts.dropped++;
      return drop;
    }
    if (gate !== null) return this.#runModule(gate, message, broker);
    if (!rule.hasChanges) {
      counts.passed++;
      return null;
    }
    try {
      applyChanges(changesOf(rule, names, message), message);
      counts.changed++;
      return null;
    } catch (error) {
      return this.#failed(error, broker);
    }
  }

  #runModule(gate: GuestGate, message: Message, broker: HookBroker): Refused | Dropped | null {
    const counts = this.#counts;
    if (gate.disabledFor(message, broker) !== null) {
      counts.skipped++;
      return this.#afterFailure("the rule's module is disabled after repeated failures");
    }
    try {
      const verdict = gate.run(message, broker);
      this.#shadow?.compare(verdict, message, { broker, counts, rule: this.ruleName });
      if (verdict === null) {
        counts.passed++;
        return null;
      }
      if (verdict === "dropped") {
        counts.dropped++;
        return drop;
      }
      if ("refusedWith" in verdict) {
        counts.refused++;
        return refuse(verdict.refusedWith as ReasonCode, this.#rule.refusal.reason);
      }
      applyChanges(verdict, message);
      counts.changed++;
      return null;
    } catch (error) {
      const failed = this.#failed(error, broker);
      const scope = gate.disabledFor(message, broker);
      if (scope !== null) {
        broker.logger.error("rule module failed repeatedly; disabled for 60 s", {
          rule: this.ruleName,
          scope,
          clientId: message.publisherId,
          payloadBytes: message.payloadBytes,
          problem: errorSummary(error),
          restrictedDetail: textOf(error),
        });
      }
      return failed;
    }
  }

  /** Evaluates `where`. */
  #scopeOf(
    { where, onWhereError }: CompiledRule,
    names: MessageNames,
    broker: HookBroker,
  ): CompiledRule["onWhereError"] {
    if (where === null) return "apply";
    try {
      return resultOf(where, names) ? "apply" : "skip";
    } catch (error) {
      if (isClearing(error, names)) return "skip";
      this.#report(error, broker);
      return onWhereError === "skip" || isDataAbsent(error, where, names) ? "skip" : onWhereError;
    }
  }

  /** A guard that cannot be evaluated counts as false, and as a failure. */
  #isTrue(condition: Expression, names: MessageNames, broker: HookBroker): boolean {
    try {
      return resultOf(condition, names);
    } catch (error) {
      if (isClearing(error, names)) return true;
      this.#report(error, broker);
      return false;
    }
  }

  #failed(error: unknown, broker: HookBroker): Refused | Dropped | null {
    this.#report(error, broker);
    return this.#afterFailure(`a rule has failed: ${textOf(error)}`, `a rule has failed: ${errorSummary(error)}`);
  }

  #afterFailure(reason: string, summary: string = reason): Refused | Dropped | null {
    const { onError } = this.#rule;
    if (onError === "pass") {
      this.#counts.passed++;
      return null;
    }
    if (onError === "drop") {
      this.#counts.dropped++;
      return drop;
    }
    this.#counts.refused++;
    return { ...refuse(ReasonCode.implementationSpecificError, reason), summary };
  }

  #report(error: unknown, broker: HookBroker): void {
    this.#counts.failed++;
    this.#notes.problem = textOf(error);
    if (this.#reported && !this.#reportsAll) return;
    this.#reported = true;
    const fields = { rule: this.ruleName, problem: errorSummary(error), restrictedDetail: textOf(error) };
    broker.logger.warn("rule failed on a message; further failures are counted but not logged", fields);
  }
}

function resultOf(condition: Expression, names: MessageNames): boolean {
  const result = condition.evaluate(names);
  if (typeof result === "boolean") return result;
  throw new TypeError(`expected true or false from ${condition.text}`);
}

/** The `.proto` files that a rule file uses now. */
function protoFilesIn(file: ExpressionsFile): readonly string[] {
  try {
    return readExpressionsFile(file).protoFiles;
  } catch {
    // A missing or invalid file allows none.
    return [];
  }
}

/** Prefixes errors in a file with the option that references the file. */
async function inOption<Result>(
  option: "file" | "wasm" | "shadow",
  run: () => Result | Promise<Result>,
): Promise<Result> {
  try {
    return await run();
  } catch (error) {
    throw new OptionError(option, `${option}: ${textOf(error)}`, error);
  }
}

function fileReport(path: string, sha256: string): Omit<RuleFile, "isText"> {
  return { path, sha256, hasPrevious: existsSync(previousOf(path)) };
}

/** The `message` of a CEL error includes a multi-line source excerpt; its `summary` is just the description. */
function textOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const text = "summary" in error && typeof error.summary === "string" ? error.summary : error.message;
  return text.slice(0, 500);
}
