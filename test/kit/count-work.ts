// Counts the work of the code under test. Unlike its CPU time, a count is the same on every machine.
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

/** The steps that a call costs. A step stands for about a microsecond of a parser or of OpenSSL. */
const costs: readonly (readonly [owner: object, names: readonly string[], steps: number])[] = [
  [String.prototype, ["indexOf", "includes", "match", "replace", "slice", "split", "startsWith", "trim"], 1],
  [Array.prototype, ["push", "sort", "toSorted"], 1],
  [Buffer.prototype as object, ["indexOf", "toString"], 1],
  [Map.prototype, ["delete", "get", "has", "set"], 1],
  [Set.prototype, ["add", "delete", "has"], 1],
  [crypto, ["createPublicKey", "X509Certificate"], 150],
  [tls, ["createSecureContext"], 5000],
];

const stepsPerTurnMax = 20_000;

/** Fails if `work` keeps this thread's event loop from turning. Meanwhile, the system clock advances by steps. */
export async function assertYields(work: () => Promise<unknown>): Promise<void> {
  const count = { steps: 0, before: 0, longest: 0, isRunning: true };
  using stack = new DisposableStack();
  stack.defer(syncBuiltinESMExports);
  stack.defer(() => void (count.isRunning = false));
  const start = systemClock.now();
  stack.use(intercept(systemClock, "now", { apply: () => start + count.steps / 1000 }));
  for (const [owner, names, steps] of costs) {
    const counting: ProxyHandler<() => unknown> = {
      apply(target, receiver: unknown, args) {
        const result: unknown = Reflect.apply(target, receiver, args);
        // Splitting and sorting cost a step per element.
        count.steps += Array.isArray(result) && owner !== Map.prototype ? steps + result.length : steps;
        return result;
      },
      construct(target, args) {
        count.steps += steps;
        return Reflect.construct(target, args) as object;
      },
    };
    for (const name of names) stack.use(intercept(owner, name, counting));
  }
  syncBuiltinESMExports();
  const endTurn = (): void => {
    count.longest = Math.max(count.longest, count.steps - count.before);
    count.before = count.steps;
    if (count.isRunning) setImmediate(endTurn);
  };
  setImmediate(endTurn);
  await work();
  await nextTurn();
  assert.ok(count.longest < stepsPerTurnMax, `one turn of the event loop took ${count.longest} steps`);
}
