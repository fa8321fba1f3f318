// The `silence` step, which reports a key that has sent nothing for a time, and its return. Like a closed time window,
// each report becomes a message in the flow's queue, in the commit that changes the key's state.
import { isObject, memoryFraction, withSummary } from "../../../foundation/base/mod.ts";
import { localName, qualified, tenantField } from "../../../foundation/protocol/mod.ts";
import { type Expression, plainValue } from "../../rules/mod.ts";
import type { BatchMessage } from "../batch.ts";
import type { ExpressionText, SilenceDefinition } from "../definition/flow-definition.ts";
import { deletedTenantOf, forgottenKeyOf } from "../steps/decode-step.ts";
import type { StepFailure } from "../steps/module-results.ts";
import type { StepMessage } from "../steps/step-message.ts";
import { problemIn } from "../steps/unparsable.ts";
import { type ClosedWindow, headAfter } from "./closed-window.ts";
import { digestOf } from "./recent-ids.ts";
import { type WatchedState, WatchedTime } from "./watched-time.ts";
import { bytesOf, LastReadings, type WindowContent } from "./window-content.ts";
import type { StepWindows, Window, WindowTable } from "./window-table.ts";

/** The variables of the steps after a `silence` step, which are also the fields of its payload. */
export const silenceVariables = ["key", "silent", "value", "lastAt"] as const;

/** A key that is silent now. */
export interface SilentKey {
  /** A key that is not a string is shown in JSON. */
  readonly key: string;
  readonly tenant?: string;
  readonly topic: string;
  /** In JSON. */
  readonly value: string;
  /** The arrival of its last message, in milliseconds since 1970. */
  readonly lastAt: number;
}

/** A page of silent keys. */
export interface SilentKeys {
  readonly items: readonly SilentKey[];
  readonly next: string | null;
  /** All keys of the step, and all that are silent. */
  readonly keys: number;
  readonly silentKeys: number;
}

/** What the shard asks of the step, outside the order of the flow's queue. Times are milliseconds since 1970. */
export type SilenceRequest =
  | { readonly action: "list"; readonly after: string | null; readonly limit: number }
  | { readonly action: "forget"; readonly key: string; readonly tenant: string | undefined }
  | { readonly action: "outage"; readonly from: number; readonly to: number };

/** The page for `list`, and the stored forms of the keys that `forget` has found. */
export type SilenceReply = SilentKeys | readonly string[] | null;

/** The flow around the step. */
export interface SilenceContext {
  readonly table: WindowTable;
  readonly compile: (key: string, text: ExpressionText) => Expression;
  /** See `RetryPoint.modules`. */
  readonly position: number;
  /** Milliseconds since 1970; not finite in a dry run. */
  readonly startedAt: number;
}

type Head = readonly [id: string, topic: string, publisherId: string, userName: string | null, properties: ""];

/** A key's last message as a JSON string, and its watched time; or null, once the key is silent. */
type Change = readonly [message: string, watched: number] | null;

const defaults = { memoryDivisor: 16, bytesMax: 200_000_000 } as const;
const [keyCharactersMax, valueCharactersMax] = [1000, 1000];

/** Reports that enter the queue at a time, so that a site that goes dark blocks neither shard nor thread. */
const reportsMax = 2000;

/** The watched time is stored this often per period. A crash loses the rest, which can only postpone a report. */
const savesPerPeriod = 20;

const evictions = {
  watched: "silence: evicted while the key was watched, so its silence is not reported; raise max_bytes",
  silent: "silence: evicted while the key was silent, so its return is not reported; raise max_bytes",
} as const;

class LastMessage implements WindowContent {
  readonly spareBytes = 0;
  readonly exemptBytes = 0;
  /** The JSON of the head and of the value, with a line break between them. */
  latest = "";
  watched = 0;
  isSilent = false;

  get bytes(): number {
    return bytesOf(this.latest);
  }

  apply(change: Change): void {
    this.isSilent = change === null;
    if (change !== null) [this.latest, this.watched] = change;
  }

  snapshot(): readonly Change[] {
    return [[this.latest, this.watched], ...(this.isSilent ? [null] : [])];
  }
}

/** The `silence` step of a flow. */
export class SilenceStep {
  readonly #table: WindowTable;
  readonly #keys: StepWindows<LastMessage>;
  readonly #clockRecord: StepWindows<LastReadings>;
  readonly #clock: WatchedTime;
  readonly #key: Expression;
  /** The first expression that succeeds gives the value. */
  readonly #values: readonly Expression[];
  readonly #periodMilliseconds: number;
  readonly #position: number;
  /** The keys that are not silent, in the order of their deadlines. Null until the log has been restored. */
  #live: Set<Window<LastMessage>> | null = null;
  /** The markers of the current batch that have not been applied. */
  #markers: { readonly place: number; readonly publication: BatchMessage["publication"] }[] = [];
  readonly #reports: ClosedWindow[] = [];
  /** The latest time up to which all messages have been seen, in milliseconds since 1970. */
  #seenTo = 0;

  /** @throws TypeError if an expression is invalid */
  constructor({ seconds = 0, key = "topic", value, max_bytes: bytes }: SilenceDefinition, flow: SilenceContext) {
    const { table, compile, position, startedAt } = flow;
    this.#table = table;
    this.#position = position;
    this.#periodMilliseconds = seconds * 1000;
    this.#clock = new WatchedTime(this.#periodMilliseconds, Math.max(0, Math.floor(startedAt)));
    this.#key = compile("key", key);
    this.#values = (value === undefined ? ["payload", "text"] : [value]).map((text) => compile("value", text));
    const bytesMax = bytes ?? memoryFraction(defaults.memoryDivisor, defaults.bytesMax);
    const limits = { bytesMax, idsMax: 0, idleMillisecondsMax: Infinity };
    this.#keys = table.addStep(`silence ${digestOf(String(key).replaceAll(" ", ""))}`, limits, {
      create: () => new LastMessage(),
      release: (window) => this.#evict(window),
      bytesFor: (keys) => keys * (this.#keys.windows.values().next().value?.content.bytes ?? 0),
    });
    this.#clockRecord = table.addRecords("silence clock", { bytesMax: 0 }, { create: () => new LastReadings(1) });
  }

  beginBatch(batch: readonly BatchMessage[]): void {
    this.#markers = batch.flatMap(({ publication }, place) =>
      (deletedTenantOf(publication) ?? forgottenKeyOf(publication)) === null ? [] : { place, publication },
    );
  }

  /** Notes a sign of life. The message itself does not continue. */
  run(message: StepMessage, fail: (failure: StepFailure) => void): null {
    this.#applyMarkers(message.source.place);
    try {
      this.#enter(message);
    } catch (error) {
      fail({ message, reason: `silence: ${problemIn(error)}` });
    }
    return null;
  }

  /** Gives a report its variables. Returns null if it has failed. */
  resume(message: StepMessage, fail: (failure: StepFailure) => void): StepMessage | null {
    try {
      const { payload } = message.names;
      if (!isObject(payload) || !("silent" in payload))
        throw new TypeError("the message is not a report; the steps have changed");
      return message.select(payload, { key: payload["key"] });
    } catch (error) {
      fail({ message, reason: `silence: ${problemIn(error)}` });
      return null;
    }
  }

  /**
   * Call before the table's changes are taken. Returns the new reports, and when to call again without a batch.
   * @param time the flow has seen all messages that had arrived by then
   */
  endBatch(time: number | undefined): { readonly reports: readonly ClosedWindow[]; readonly dueAt: number } {
    const live = this.#open();
    this.#applyMarkers(Infinity);
    const overdue = this.#clock.at(time ?? -Infinity);
    for (const window of time === undefined ? [] : live) {
      if (this.#reports.length === reportsMax || this.#clock.deadlineAfter(window.content.watched) > overdue) break;
      this.#fallSilent(window);
    }
    this.#seenTo = Math.max(this.#seenTo, Math.floor(time ?? 0));
    const watched = this.#clock.at(this.#seenTo);
    this.#table.put(this.#clockRecord, { key: "", at: 0 }, [JSON.stringify(this.#clock.save(watched))]);
    const [next] = live;
    const left = next === undefined ? Infinity : this.#clock.deadlineAfter(next.content.watched) - watched;
    const untilSave = next === undefined ? Infinity : this.#periodMilliseconds / savesPerPeriod;
    return { reports: this.#reports.splice(0), dueAt: this.#seenTo + Math.min(left, untilSave) };
  }

  answer(request: SilenceRequest): SilenceReply {
    if (request.action === "list") return this.#list(request);
    if (request.action === "outage") {
      this.#clock.noteOutage(request.from, request.to);
      return null;
    }
    const forms = [JSON.stringify(request.key), request.key].map((json) => qualified(request.tenant, json));
    return forms.filter((key) => this.#forget(key));
  }

  #open(): Set<Window<LastMessage>> {
    if (this.#live !== null) return this.#live;
    const stored = this.#clockRecord.windows.get("")?.content.latest;
    const state = JSON.parse(stored ?? "[0]") as WatchedState;
    this.#clock.restore(state);
    const live = [...this.#keys.windows.values()].filter(({ content }) => !content.isSilent);
    // A move brings keys with the watched times of another flow.
    for (const { content } of live) content.watched = Math.min(content.watched, state[0]);
    return (this.#live = new Set(live.toSorted((one, other) => one.content.watched - other.content.watched)));
  }

  #enter(message: StepMessage): void {
    const live = this.#open();
    const json = JSON.stringify(plainValue(this.#key.evaluate(message.names)));
    if (json.length > keyCharactersMax)
      throw withSummary(new TypeError(`${this.#key.text} has more than ${keyCharactersMax} characters in JSON`));
    const [key, at] = [qualified(message.tenant, json), Math.floor(message.receivedAt)];
    const known = this.#keys.windows.get(key);
    // A retried dead letter is outdated. The times of different shards and nodes can differ by a little.
    if (known !== undefined && at < known.at - Math.min(1000, this.#periodMilliseconds / 2)) return;
    const watched = this.#clock.at(at);
    // The silence has ended while its messages were in a backlog.
    if (known?.content.isSilent === false && this.#clock.deadlineAfter(known.content.watched) <= watched)
      this.#fallSilent(known);
    const wasSilent = known?.content.isSilent === true;
    const { topic, publisherId, userName } = message.publication;
    const head = JSON.stringify([String(message.id), topic.name, publisherId, userName, ""] satisfies Head);
    this.#seenTo = Math.max(this.#seenTo, at);
    const window = this.#table.put(this.#keys, { key, at }, [[`${head}\n${this.#valueOf(message)}`, watched]]);
    live.delete(window);
    live.add(window);
    if (wasSilent) this.#report(window);
  }

  /** A message without a usable value is still a sign of life. */
  #valueOf({ names }: StepMessage): string {
    for (const expression of this.#values) {
      try {
        const json = JSON.stringify(plainValue(expression.evaluate(names)));
        return json.length <= valueCharactersMax ? json : "null";
      } catch {
        // The payload may be text.
      }
    }
    return "null";
  }

  /** Leaves a dead letter, because the key's next report will be missing. A silence that is due is reported first. */
  #evict(window: Window<LastMessage>): void {
    const { at, content } = window;
    if (!content.isSilent && this.#clock.deadlineAfter(content.watched) <= this.#clock.at(this.#seenTo))
      this.#fallSilent(window);
    this.#live?.delete(window);
    const [head = ""] = content.latest.split("\n");
    const payload = payloadOf(window);
    this.#table.abandon({ head, payload, at, reason: content.isSilent ? evictions.silent : evictions.watched });
  }

  #fallSilent(window: Window<LastMessage>): void {
    this.#live?.delete(window);
    this.#table.change(window, [null]);
    this.#report(window);
  }

  #report(window: Window<LastMessage>): void {
    const { at, content } = window;
    const { isSilent } = content;
    const [head = ""] = content.latest.split("\n");
    this.#reports.push({
      // The message with which a key returns can also be its last message before the next silence.
      head: isSilent ? head : headAfter(head, null, 0),
      payload: payloadOf(window),
      start: isSilent ? at + this.#periodMilliseconds : at,
      offset: 0,
      firstId: null,
      position: this.#position,
    });
  }

  /** Applies the markers that precede this place in the batch. */
  #applyMarkers(place: number): void {
    for (let [marker] = this.#markers; marker !== undefined && marker.place < place; [marker] = this.#markers) {
      this.#markers.shift();
      const tenant = deletedTenantOf(marker.publication);
      if (tenant === null) this.#forget(forgottenKeyOf(marker.publication) ?? "");
      else for (const key of this.#keys.windows.keys()) if (tenantField(key).tenant === tenant) this.#forget(key);
    }
  }

  #forget(key: string): boolean {
    const window = this.#keys.windows.get(key);
    if (window === undefined) return false;
    this.#live?.delete(window);
    this.#table.delete(window);
    return true;
  }

  #list({ after, limit }: Extract<SilenceRequest, { action: "list" }>): SilentKeys {
    const first = (windows: Window<LastMessage>[]): Window<LastMessage>[] =>
      windows.toSorted((one, other) => (one.key < other.key ? -1 : 1)).slice(0, limit + 1);
    let found: Window<LastMessage>[] = [];
    let bound: string | undefined;
    let silentKeys = 0;
    for (const window of this.#keys.windows.values()) {
      if (!window.content.isSilent) continue;
      silentKeys++;
      if (window.key <= (after ?? "") || window.key > (bound ?? window.key) || found.push(window) <= 4 * limit)
        continue;
      found = first(found);
      bound = found.at(-1)?.key;
    }
    const page = first(found).slice(0, limit);
    const next = found.length > limit ? (page.at(-1)?.key ?? null) : null;
    return { items: page.map(silentKeyOf), next, keys: this.#keys.windows.size, silentKeys };
  }
}

/** The payload of a report or a dead letter. */
function payloadOf({ key, at, content: { latest, isSilent } }: Window<LastMessage>): string {
  const [, value] = latest.split("\n");
  return `{"key":${localName(key)},"silent":${isSilent},"value":${value},"lastAt":"${new Date(at).toISOString()}"}`;
}

function silentKeyOf({ key, at, content }: Window<LastMessage>): SilentKey {
  const [head = "", value = ""] = content.latest.split("\n");
  const [json, [, topic]] = [localName(key), JSON.parse(head) as Head];
  const name = json.startsWith('"') ? (JSON.parse(json) as string) : json;
  return { key: name, ...tenantField(key), topic: localName(topic), value, lastAt: at };
}
