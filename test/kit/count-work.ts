// Counts the work of the code under test. Unlike its CPU time, a count is the same on every machine. A count
// misses the work that it does not know, so CPU time has a generous bound too.
import assert from "node:assert/strict";
import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import tls from "node:tls";
import { nextTurn, systemClock } from "../../src/foundation/base/mod.ts";

/** Replaces a function or a class with a proxy, until the result is disposed of. */
function intercept(owner: object, name: string, handler: ProxyHandler<() => unknown>): Disposable {
  const original = Reflect.get(owner, name) as () => unknown;
  Reflect.set(owner, name, new Proxy(original, handler));
  return { [Symbol.dispose]: () => void Reflect.set(owner, name, original) };
}

/** Reports each read from an `Int32Array` that is created meanwhile. A copy of a whole array is one read. */
export function observeReads(onRead: () => void): Disposable {
  const arrays = new WeakMap<object, object>();
  const observing: ProxyHandler<object> = {
    get(array, name, proxy: unknown) {
      onRead();
      const value: unknown = Reflect.get(array, name);
      if (typeof value !== "function") return value;
      // The methods of typed arrays do not accept a proxy as their receiver.
      return (...args: object[]) => {
        const plain = args.map((each) => arrays.get(each) ?? each);
        const result: unknown = Reflect.apply(value, array, plain);
        return result === array ? proxy : result;
      };
    },
    set: (array, name, value: unknown) => Reflect.set(array, name, value),
  };
  return intercept(globalThis, "Int32Array", {
    construct(target, args) {
      const array = Reflect.construct(target, args) as object;
      const proxy = new Proxy(array, observing);
      arrays.set(proxy, array);
      return proxy;
    },
  });
}

/** The steps that a call costs. A step stands for about a microsecond. */
export type Cost = readonly [owner: object, names: readonly string[], steps: number | StepsOfCall];
type StepsOfCall = (receiver: unknown, result: unknown, args: readonly unknown[]) => number;

const lengthOf = (value: unknown): number => (Array.isArray(value) ? value.length : 0);
const perElement: StepsOfCall = (_, result) => 1 + lengthOf(result);

/** The work of parsers and of OpenSSL. */
const parsingCosts: readonly Cost[] = [
  [String.prototype, ["indexOf", "includes", "match", "replace", "slice", "split", "startsWith", "trim"], perElement],
  [Array.prototype, ["push", "sort", "toSorted"], perElement],
  [Buffer.prototype as object, ["indexOf", "toString"], 1],
  [Map.prototype, ["delete", "get", "has", "set"], 1],
  [Set.prototype, ["add", "delete", "has"], 1],
  [crypto, ["createPublicKey", "X509Certificate"], 150],
  [tls, ["createSecureContext"], 5000],
];

/** The calls that make work quadratic if each item repeats them. Each call costs as much as its whole input. */
export const scanningCosts: readonly Cost[] = [
  [
    Array.prototype,
    ["concat", "filter", "find", "findIndex", "includes", "indexOf", "slice", "some"],
    (array) => lengthOf(array) / 100,
  ],
  [Buffer.prototype as object, ["copy"], (_, bytes) => Number(bytes) / 10_000],
];

/** CPU time does not grow while other processes have the cores. Counting makes each step more expensive. */
const cpuMillisecondsMax = { turn: 200, wait: 800, step: 0.01 };

function millisecondsOf({ user, system }: NodeJS.CpuUsage): number {
  return (user + system) / 1000;
}

/** Fails if synchronous `work` takes as much CPU time as a stall. */
export function assertBrief(work: () => void): void {
  const before = process.threadCpuUsage();
  work();
  const milliseconds = millisecondsOf(process.threadCpuUsage(before));
  assert.ok(milliseconds < cpuMillisecondsMax.turn, `one call took ${milliseconds} ms of CPU time`);
}

/** Counts the steps of this thread, until it is disposed of. */
export class StepCounter implements Disposable {
  steps = 0;
  readonly #proxies = new DisposableStack();

  constructor(costs: readonly Cost[]) {
    this.#proxies.defer(syncBuiltinESMExports);
    for (const [owner, names, steps] of costs) {
      const count = <Result>(receiver: unknown, result: Result, args: readonly unknown[]): Result => {
        this.steps += typeof steps === "number" ? steps : steps(receiver, result, args);
        return result;
      };
      const counting: ProxyHandler<() => unknown> = {
        apply: (target, receiver: unknown, args) =>
          count<unknown>(receiver, Reflect.apply(target, receiver, args), args),
        construct: (target, args) => count(null, Reflect.construct(target, args) as object, args),
      };
      for (const name of names) this.#proxies.use(intercept(owner, name, counting));
    }
    syncBuiltinESMExports();
  }

  /** Returns the steps that this thread takes until `work` has ended. Fails if uncounted work stalls the thread. */
  async during(work: () => Promise<unknown>): Promise<number> {
    const before = this.steps;
    const cpuBefore = process.threadCpuUsage();
    await work();
    const milliseconds = millisecondsOf(process.threadCpuUsage(cpuBefore));
    const steps = Math.round(this.steps - before);
    assert.ok(
      milliseconds < cpuMillisecondsMax.wait + steps * cpuMillisecondsMax.step,
      `the wait took ${milliseconds} ms of CPU time`,
    );
    return steps;
  }

  [Symbol.dispose](): void {
    this.#proxies.dispose();
  }
}

const stepsPerTurnMax = 20_000;

/** Fails if `work` keeps this thread's event loop from turning. Meanwhile, the system clock advances by steps. */
export async function assertYields(work: () => Promise<unknown>): Promise<void> {
  const count = { before: 0, longest: 0, isRunning: true };
  using stack = new DisposableStack();
  stack.defer(() => void (count.isRunning = false));
  const counter = stack.use(new StepCounter(parsingCosts));
  const start = systemClock.now();
  stack.use(intercept(systemClock, "now", { apply: () => start + counter.steps / 1000 }));
  const cpu = { before: process.threadCpuUsage(), longest: 0 };
  const endTurn = (): void => {
    cpu.longest = Math.max(cpu.longest, millisecondsOf(process.threadCpuUsage(cpu.before)));
    cpu.before = process.threadCpuUsage();
    count.longest = Math.max(count.longest, counter.steps - count.before);
    count.before = counter.steps;
    if (count.isRunning) setImmediate(endTurn);
  };
  setImmediate(endTurn);
  await work();
  await nextTurn();
  assert.ok(count.longest < stepsPerTurnMax, `one turn of the event loop took ${count.longest} steps`);
  assert.ok(cpu.longest < cpuMillisecondsMax.turn, `one turn of the event loop took ${cpu.longest} ms of CPU time`);
}
