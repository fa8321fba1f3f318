import {
  afterDeadline,
  type Clock,
  errorDetail,
  errorStack,
  errorSummaryWithStack,
  FaultLogger,
  isPromise,
  type Logger,
  nextTurn,
  withSummary,
} from "../../foundation/base/mod.ts";
import { ReasonCode } from "../../foundation/protocol/mod.ts";
import { DropLog } from "./drop-log.ts";
import { builtIn } from "./event-data.ts";
import { brokerInTenant, type HookBroker } from "./hook-broker.ts";
import { hookPoint } from "./hook-calls.ts";
import type { Delivery } from "./hook-events.ts";
import { HookMessage } from "./hook-message.ts";
import {
  type DecidingPoint,
  type EventOf,
  Generation,
  type HookCall,
  type HookModule,
  type HookPoint,
  type HookPointName,
  type ObservingPoint,
  type ReturnOf,
  type VerdictOf,
} from "./hook-point.ts";
import type { HookOrigin } from "./hook-origin.ts";
import { isRuleHooks, type CountingHooks, HookStatistics, noRuleCounts } from "./hook-statistics.ts";
import { type Delayed, type Dropped, refuse, type Refused } from "./hook-verdict.ts";
import { isAuthorizing, readVerdict } from "./read-verdict.ts";
import { checkingDelayed, messageChecks } from "./message-checks.ts";

/** Hooks that receive a payload or a password. Their error messages may quote it, as `JSON.parse` errors do. */
const confidentialPoints: ReadonlySet<HookPointName> = new Set([
  "beforeConnect",
  "authenticate",
  "beforePublish",
  "afterPublish",
  "deliver",
  "acknowledged",
  "dropped",
  "willPublished",
]);

/** Limits for asynchronous hooks, from the configuration. */
export interface HookLimits {
  /** How long a packet waits for its hooks. */
  readonly timeoutMilliseconds: number;
  /** The verdict after a timeout. */
  readonly timeoutVerdict: "refuse" | "accept";
  /** Maximum number of concurrently waiting packets; further packets are refused. */
  readonly parkedMax: number;
}

/** Dependencies of a {@link HookRunner}. */
export interface HookDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Default: {@link defaultHookLimits}. */
  readonly limits?: HookLimits;
  /** Points whose hooks are not called. Default: none. */
  readonly disabled?: ReadonlySet<HookPointName>;
}

/** Refuse after five seconds; at most 10,000 waiting packets. */
export const defaultHookLimits: HookLimits = { timeoutMilliseconds: 5000, timeoutVerdict: "refuse", parkedMax: 10_000 };

/** The fields from which an event's tenant is read. */
interface TenantEvent {
  readonly tenant?: string;
  readonly client?: TenantEvent | null;
  readonly message?: TenantEvent | null;
}

/** The hooks that have a timeout are done, and the packet now waits for a rule. */
interface InRule<Verdict> {
  readonly rest: Promise<Verdict | Refused | null>;
}

/** A message, and the verdict of the `beforePublish` hooks on it. */
export interface MessageDecision {
  readonly message: HookMessage;
  verdict: Refused | Dropped | Delayed | null;
}

/** Other clients are served after the checks of one publisher's messages have taken this long. */
const sliceMilliseconds = 2;

/** Size of the cache of broker views, one per tenant. */
const tenantBrokersMax = 10_000;

/** The points that a PUBLISH passes. */
const publishPoints = ["authorizePublish", "beforePublish", "afterPublish"] as const;

const failed = refuse(ReasonCode.implementationSpecificError, "a hook has failed");
const timedOut = refuse(ReasonCode.implementationSpecificError, "a hook timed out");
const tooManyPending = refuse(ReasonCode.quotaExceeded, "too many packets are waiting for hooks");

/** The temporary refusal of a rule that cannot run yet. */
export const unavailable: Refused = refuse(ReasonCode.implementationSpecificError, "a rule is not available now");

const noVerdict = refuse(ReasonCode.notAuthorized, "a hook returned no verdict");
const unclearVerdict = { ...noVerdict };

/** Returns null unless an authorizing hook has returned nothing. See `Decision.missingVerdict`. */
export function missingVerdictOf(verdict: Refused): "denial" | "unclear" | null {
  if (verdict === noVerdict) return "denial";
  return verdict === unclearVerdict ? "unclear" : null;
}

/** Returns why the hooks gave no verdict, or null if the refusal is a hook's own. */
export function hookFailureOf(verdict: Refused): "error" | "overload" | null {
  if (verdict === failed) return "error";
  return verdict === timedOut || verdict === tooManyPending || verdict === unavailable ? "overload" : null;
}

/**
 * Runs the hooks of one shard. A point without hooks is null, so it costs the caller one comparison. A reload replaces
 * all points between two packets.
 */
export class HookRunner {
  readonly statistics: HookStatistics = new HookStatistics();
  beforeConnect: HookPoint<"beforeConnect"> | null = null;
  authenticate: HookPoint<"authenticate"> | null = null;
  /** True once there has been an `authenticate` hook, so that a reload that loses the hook cannot open the broker. */
  hasHadAuthenticate = false;
  afterConnect: HookPoint<"afterConnect"> | null = null;
  disconnected: HookPoint<"disconnected"> | null = null;
  authorizePublish: HookPoint<"authorizePublish"> | null = null;
  authorizeSubscribe: HookPoint<"authorizeSubscribe"> | null = null;
  beforePublish: HookPoint<"beforePublish"> | null = null;
  /** The rules and built-in validators among the `beforePublish` hooks. */
  messageChecks: HookPoint<"beforePublish"> | null = null;
  afterPublish: HookPoint<"afterPublish"> | null = null;
  /** True if any of the three points that a PUBLISH passes has hooks. */
  publishes = false;
  /** Incremented when the results of {@link wants} may have changed. */
  filtersVersion = 0;
  beforeSubscribe: HookPoint<"beforeSubscribe"> | null = null;
  afterSubscribe: HookPoint<"afterSubscribe"> | null = null;
  beforeUnsubscribe: HookPoint<"beforeUnsubscribe"> | null = null;
  afterUnsubscribe: HookPoint<"afterUnsubscribe"> | null = null;
  deliver: HookPoint<"deliver"> | null = null;
  acknowledged: HookPoint<"acknowledged"> | null = null;
  dropped: HookPoint<"dropped"> | null = null;
  denied: HookPoint<"denied"> | null = null;
  sessionCreated: HookPoint<"sessionCreated"> | null = null;
  sessionResumed: HookPoint<"sessionResumed"> | null = null;
  sessionDiscarded: HookPoint<"sessionDiscarded"> | null = null;
  sessionTakenOver: HookPoint<"sessionTakenOver"> | null = null;
  sessionExpired: HookPoint<"sessionExpired"> | null = null;
  willPublished: HookPoint<"willPublished"> | null = null;
  readonly #services: HookDependencies;
  readonly #reported = new Set<string>();
  /** The authorizing hooks that have returned true. */
  readonly #approving = new WeakSet<object>();
  /** Describes the authorizing hooks that have returned nothing since they were loaded. */
  readonly #undeciding = new Set<string>();
  #broker: HookBroker | null = null;
  readonly #tenantBrokers = new Map<string, HookBroker>();
  readonly #listeners = new Set<HookModule>();
  #generation = new Generation([]);
  /** The publish hooks, if all of them are rules. Null if there are other hooks, which must see every message. */
  #publishRules: readonly CountingHooks[] | null = null;
  /** The rules, if only message checks decide on a PUBLISH. Other hooks expect one message of a client at a time. */
  #batchRules: readonly CountingHooks[] = [];
  #undecided = 0;
  #observing = 0;
  readonly dropLog: DropLog;

  constructor(services: HookDependencies) {
    this.dropLog = new DropLog(services.logger, services.clock);
    this.#services = services;
  }

  /** The broker API for hooks. Set once, before the first hook runs. */
  get broker(): HookBroker {
    if (this.#broker === null) throw new Error("hook called before the broker was set");
    return this.#broker;
  }

  set broker(broker: HookBroker) {
    this.#broker = broker;
  }

  /** Hooks that know nothing of tenants must not act on the client of the same name in another tenant. */
  #brokerFor(event: object): HookBroker {
    const fields = event as TenantEvent;
    const tenant = fields.client ? fields.client.tenant : (fields.tenant ?? fields.message?.tenant);
    if (tenant === undefined) return this.broker;
    const known = this.#tenantBrokers.get(tenant);
    if (known !== undefined) return known;
    if (this.#tenantBrokers.size >= tenantBrokersMax) this.#tenantBrokers.clear();
    const broker = brokerInTenant(this.broker, tenant);
    this.#tenantBrokers.set(tenant, broker);
    return broker;
  }

  /** True while observers run. Their broker actions are deferred until the observed operation is complete. */
  get observing(): boolean {
    return this.#observing > 0;
  }

  get logger(): Logger {
    return this.#services.logger;
  }

  /** Points whose hooks are not called. */
  get disabled(): ReadonlySet<HookPointName> {
    return this.#services.disabled ?? new Set();
  }

  /** The modules in use. */
  get modules(): readonly HookModule[] {
    return this.#generation.modules;
  }

  /** Activates these hooks for the next packet. Returns the previous generation, which may still have pending calls. */
  use(modules: readonly HookModule[]): Generation {
    const before = this.#generation;
    this.#generation = new Generation(modules);
    this.#undeciding.clear();
    FaultLogger.report(this.logger, this.#undeciding, []);
    const { rules } = this.statistics;
    for (const { hooks } of modules) {
      if (!isRuleHooks(hooks)) continue;
      hooks.countIn((rules[hooks.ruleName] ??= noRuleCounts()));
      hooks.onFilters = () => void this.filtersVersion++;
    }
    this.#fillPoints();
    return before;
  }

  /**
   * Adds a listener to an observing point, independent of reloads. The listener must keep no part of the event.
   * @returns a function that removes the listener
   */
  listen<Name extends ObservingPoint>(point: Name, listener: (event: EventOf<Name>) => void): () => void {
    const module: HookModule = { name: `listener of ${point}`, hooks: builtIn({ [point]: listener }) };
    this.#listeners.add(module);
    this.#fillPoints();
    return () => {
      this.#listeners.delete(module);
      this.#fillPoints();
    };
  }

  /** True if a hook must see messages on this topic. Rules apply to their filters, other hooks to all topics. */
  wants(topic: string): boolean {
    if (this.#publishRules === null) return true;
    for (const rule of this.#publishRules) if (rule.matchesTopic(topic)) return true;
    return false;
  }

  /** The CPU time that the threads of rules need for a message; null if {@link decideAll} cannot save round trips. */
  threadMillisecondsFor({ topic }: HookMessage): number | null {
    let sum: number | null = null;
    for (const rule of this.#batchRules) {
      const { threadMilliseconds } = rule;
      if (threadMilliseconds !== null && rule.matchesTopic(topic)) sum = (sum ?? 0) + threadMilliseconds;
    }
    return sum;
  }

  /** The number of messages in {@link decideAll}. */
  get undecided(): number {
    return this.#undecided;
  }

  /**
   * Runs the message checks on several kept messages of one publisher, and sets their verdicts. Each check has decided
   * on all messages before the next check begins, so every check sees them in order.
   * @param collect returns the messages. It is called once the caller has returned, and has buffered its input.
   */
  async decideAll(point: HookPoint<"beforePublish">, collect: () => readonly MessageDecision[]): Promise<void> {
    const { clock } = this.#services;
    point.generation.enter();
    let decisions: readonly MessageDecision[] = [];
    try {
      await Promise.resolve();
      decisions = collect();
      this.#undecided += decisions.length;
      for (const call of point.calls) {
        const pending: Promise<void>[] = [];
        let sliceEnd = clock.now() + sliceMilliseconds;
        for (const decision of decisions) {
          if (clock.now() >= sliceEnd) {
            await nextTurn();
            sliceEnd = clock.now() + sliceMilliseconds;
          }
          if (decision.verdict === null) pending.push(this.#check(call, decision));
        }
        await Promise.all(pending);
      }
    } finally {
      this.#undecided -= decisions.length;
      point.generation.leave();
    }
  }

  async #check(call: HookCall<"beforePublish">, decision: MessageDecision): Promise<void> {
    try {
      decision.verdict = (await this.#run(call, decision.message)) ?? null;
    } catch (error) {
      this.report("beforePublish", call.module, error);
      decision.verdict = failed;
    }
  }

  #fillPoints(): void {
    const { disabled } = this.#services;
    const generation = this.#generation;
    const modules = [...generation.modules, ...this.#listeners];
    const point = <Name extends HookPointName>(name: Name): HookPoint<Name> | null =>
      disabled?.has(name) === true ? null : hookPoint(name, generation, modules);
    this.beforeConnect = point("beforeConnect");
    this.authenticate = point("authenticate");
    this.hasHadAuthenticate ||= this.authenticate !== null;
    this.afterConnect = point("afterConnect");
    this.disconnected = point("disconnected");
    this.authorizePublish = point("authorizePublish");
    this.authorizeSubscribe = point("authorizeSubscribe");
    const beforePublish = point("beforePublish");
    this.messageChecks = beforePublish === null ? null : messageChecks(generation);
    this.beforePublish =
      beforePublish === null || this.messageChecks === null ? beforePublish : checkingDelayed(beforePublish);
    this.afterPublish = point("afterPublish");
    this.publishes = this.authorizePublish !== null || this.beforePublish !== null || this.afterPublish !== null;
    const publishing = modules.filter(({ hooks }) => publishPoints.some((name) => hooks[name] !== undefined));
    const rules = publishing.map(({ hooks }) => hooks).filter(isRuleHooks);
    this.#publishRules = rules.length === publishing.length ? rules : null;
    const hasOnlyChecks =
      this.authorizePublish === null && beforePublish?.calls.length === this.messageChecks?.calls.length;
    this.#batchRules = hasOnlyChecks ? rules : [];
    this.filtersVersion++;
    this.beforeSubscribe = point("beforeSubscribe");
    this.afterSubscribe = point("afterSubscribe");
    this.beforeUnsubscribe = point("beforeUnsubscribe");
    this.afterUnsubscribe = point("afterUnsubscribe");
    this.deliver = point("deliver");
    this.acknowledged = point("acknowledged");
    this.dropped = point("dropped");
    this.denied = point("denied");
    this.sessionCreated = point("sessionCreated");
    this.sessionResumed = point("sessionResumed");
    this.sessionDiscarded = point("sessionDiscarded");
    this.sessionTakenOver = point("sessionTakenOver");
    this.sessionExpired = point("sessionExpired");
    this.willPublished = point("willPublished");
  }

  /**
   * Calls the hooks of a point in order until one returns a verdict. Returns a promise only if a hook did; that promise
   * never rejects and, unless it waits for a rule, settles within the timeout.
   */
  decide<Name extends DecidingPoint>(
    point: HookPoint<Name>,
    event: EventOf<Name>,
    first = 0,
  ): VerdictOf<Name> | Refused | null | Promise<VerdictOf<Name> | Refused | null> {
    const { calls } = point;
    for (let index = first; index < calls.length; index++) {
      const call = calls[index] as (typeof calls)[number];
      try {
        const result: unknown = this.#run(call, event);
        if (isPromise(result) && call.isRule === true) return this.#awaitRule(point, event, index, result);
        if (isPromise(result))
          return this.#park<VerdictOf<Name>>(point, this.#continueChain(point, event, index, result));
        const verdict = this.#read(point, call, result);
        if (verdict !== null) return verdict;
      } catch (error) {
        this.report(point.name, call.module, error);
        return failed;
      }
    }
    return null;
  }

  #run<Name extends DecidingPoint>(call: HookCall<Name>, event: EventOf<Name>): ReturnOf<Name> {
    if (event instanceof HookMessage) event.lastHook = call.origin;
    return call.run(event, this.#brokerFor(event));
  }

  #read<Name extends DecidingPoint>(
    point: HookPoint<Name>,
    call: HookCall<Name>,
    result: unknown,
  ): VerdictOf<Name> | null {
    if (isAuthorizing(point.name)) {
      if (result === undefined || result === null) return this.#missingVerdict(point.name, call) as VerdictOf<Name>;
      if (result === true) this.#approving.add(call);
    }
    return readVerdict(point.name, result) as VerdictOf<Name> | null;
  }

  #missingVerdict(point: HookPointName, call: Pick<HookCall<HookPointName>, "module" | "origin">): Refused {
    const subject = `the ${point} hook of ${call.origin.source} has returned no verdict, which denies the request`;
    if (!this.#undeciding.has(subject)) {
      this.#undeciding.add(subject);
      this.logger.warn(`${point} hook returned no verdict; request denied`, { module: call.module });
      const faults = Array.from(this.#undeciding, (each) => ({ kind: "hookUndecided", subject: each }) as const);
      FaultLogger.report(this.logger, this.#undeciding, faults);
    }
    return this.#approving.has(call) ? noVerdict : unclearVerdict;
  }

  /**
   * Notifies the observers of a point.
   * @param message the message in the event, if any
   * @param running collects the calls that have failed or are asynchronous. Each resolves to true if it succeeds.
   */
  observe<Name extends ObservingPoint>(
    point: HookPoint<Name>,
    event: EventOf<Name>,
    message: HookMessage | null = null,
    running: Promise<boolean>[] | null = null,
  ): void {
    this.#observing++;
    let kept = false;
    for (const call of point.calls) {
      try {
        const result: unknown = call.run(event, this.#brokerFor(event));
        if (!isPromise(result)) continue;
        if (!kept) message?.keep();
        kept = true;
        const watched = this.#watch(point, call.module, result);
        running?.push(watched);
      } catch (error) {
        this.report(point.name, call.module, error);
        running?.push(Promise.resolve(false));
      }
    }
    this.#observing--;
    if (!kept) message?.seal();
  }

  /** Runs the `deliver` hooks. Returns false if a hook withholds the message, or the hook that fails. */
  admits(point: HookPoint<"deliver">, delivery: Delivery): boolean | HookOrigin {
    this.#observing++;
    try {
      for (const call of point.calls) {
        try {
          const result: unknown = call.run(delivery, this.#brokerFor(delivery));
          if (result === undefined || result === null) continue;
          if (isPromise(result)) {
            result.then(undefined, () => {});
            throw withSummary(new TypeError("a deliver hook must be synchronous, but it returned a promise"));
          }
          if (readVerdict(point.name, result) !== null) return false;
        } catch (error) {
          this.report(point.name, call.module, error);
          return call.origin;
        }
      }
      return true;
    } finally {
      this.#observing--;
    }
  }

  /** Counts a hook error, and logs the first error per module and point. */
  report(point: HookPointName, module: string, error: unknown): void {
    this.statistics.errors[point]++;
    this.warn(`${point} hook`, module, error, confidentialPoints.has(point) ? "summary" : "message");
  }

  /** Logs an error in a module, once per module and hook. */
  warn(what: string, module: string, error: unknown, shown: "message" | "summary" = "message"): void {
    const kind = `${module} ${what}`;
    if (this.#reported.has(kind)) return;
    this.#reported.add(kind);
    const text = errorStack(error);
    // No role may read the password of a client.
    const detail = /^(?:beforeConnect|authenticate) /.test(what) ? {} : { restrictedDetail: errorDetail(error) };
    this.#services.logger.error(`${what} failed; further failures are counted but not logged`, {
      module,
      ...(shown === "message" ? { error: text } : { error: errorSummaryWithStack(error), ...detail }),
    });
  }

  /** Runs the rest of the chain after a hook has returned a promise. */
  async #continueChain<Name extends DecidingPoint>(
    point: HookPoint<Name>,
    event: EventOf<Name>,
    first: number,
    waiting: Promise<unknown>,
  ): Promise<VerdictOf<Name> | Refused | null | InRule<VerdictOf<Name>>> {
    let result: unknown = waiting;
    for (const [index, call] of point.calls.entries()) {
      if (index < first) continue;
      try {
        if (index > first) result = this.#run(call, event);
        if (isPromise(result) && call.isRule === true) return { rest: this.#awaitRule(point, event, index, result) };
        const verdict = this.#read(point, call, await result);
        if (verdict !== null) return verdict;
      } catch (error) {
        this.report(point.name, call.module, error);
        return failed;
      }
    }
    return null;
  }

  /** Waits for a rule's module, then continues the chain. A timeout would turn backpressure into loss. */
  async #awaitRule<Name extends DecidingPoint>(
    point: HookPoint<Name>,
    event: EventOf<Name>,
    index: number,
    waiting: Promise<unknown>,
  ): Promise<VerdictOf<Name> | Refused | null> {
    point.generation.enter();
    try {
      return ((await waiting) as VerdictOf<Name> | null) ?? (await this.decide(point, event, index + 1));
    } catch (error) {
      this.report(point.name, "akasa:rule", error);
      return failed;
    } finally {
      point.generation.leave();
    }
  }

  async #park<Verdict>(
    point: HookPoint<DecidingPoint>,
    result: Promise<Verdict | Refused | null | InRule<Verdict>>,
  ): Promise<Verdict | Refused | null> {
    const { statistics } = this;
    const { limits = defaultHookLimits, clock } = this.#services;
    point.generation.enter();
    void result.finally(() => point.generation.leave());
    if (statistics.parked >= limits.parkedMax) {
      statistics.refused++;
      return tooManyPending;
    }
    statistics.parked++;
    const { promise, resolve } = Promise.withResolvers<Verdict | Refused | null | InRule<Verdict>>();
    const deadline = afterDeadline(clock, limits.timeoutMilliseconds, () => {
      statistics.timeouts++;
      resolve(limits.timeoutVerdict === "refuse" ? timedOut : null);
    });
    void result.then(resolve);
    const verdict = await promise;
    deadline.cancel();
    statistics.parked--;
    return verdict instanceof Object && "rest" in verdict ? verdict.rest : verdict;
  }

  async #watch(point: HookPoint<ObservingPoint>, module: string, result: Promise<unknown>): Promise<boolean> {
    point.generation.enter();
    try {
      await result;
      return true;
    } catch (error) {
      this.report(point.name, module, error);
      return false;
    } finally {
      point.generation.leave();
    }
  }
}
