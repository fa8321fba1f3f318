// An edit or a move may leave a flow with windows for which it has no step. The readings that no result has had become
// dead letters, because no expression remains that could make a row of them.
import type { Logger } from "../../../foundation/base/mod.ts";
import { localName } from "../../../foundation/protocol/mod.ts";
import type { BatchMessage } from "../batch.ts";
import { deletedTenantOf } from "../steps/decode-step.ts";
import { bareHeadOf, type ClosedWindow, removedPosition } from "./closed-window.ts";
import { Periods, unwrittenOf } from "./periods.ts";
import { withoutRetries } from "./sliding-windows.ts";
import { LastReadings } from "./window-content.ts";
import { isLengthStep, isTimeStep, unwrittenStepName } from "./window-log.ts";
import type { StepWindows, Window, WindowKind, WindowTable } from "./window-table.ts";

const unlimited = { bytesMax: Infinity, idsMax: 0, idleMillisecondsMax: Infinity } as const;

/** The shard queues the windows of one call in one turn. */
const closedMax = 1000;

/** The largest `length` of a step. */
const lengthMax = 10_000;

/** The stored windows of the steps that a flow no longer has. */
export class RemovedWindows implements WindowKind<Periods> {
  readonly #table: WindowTable;
  readonly #logger: Logger;
  readonly #steps: StepWindows<Periods>[] = [];
  readonly #closed: ClosedWindow[] = [];

  constructor(table: WindowTable, logger: Logger) {
    this.#table = table;
    this.#logger = logger;
  }

  /** Replays the stored log, including the steps that only the log has. Call this once, before the first reading. */
  restore(records: readonly string[]): void {
    const lengthSteps: StepWindows<LastReadings>[] = [];
    this.#table.restore(records, (name) => {
      if (isTimeStep(name)) return this.#stepOf(name);
      if (!isLengthStep(name)) return undefined;
      lengthSteps.push(this.#table.addStep(name, unlimited, { create: () => new LastReadings(lengthMax) }));
      return lengthSteps.at(-1);
    });
    // These windows leave their step now. If a later edit brought the step back, they would have a gap.
    const windows = lengthSteps.flatMap((step) => [...step.windows.values()]);
    for (const window of windows) {
      if (window.unwritten > 0) this.#keepUnwritten(window);
      this.#table.delete(window);
    }
    if (windows.length === 0) return;
    this.#logger.warn("flow windows start again: an edit has removed their step, or changed its key or value", {
      windows: windows.length,
    });
  }

  create(): Periods {
    return new Periods();
  }

  merge(moved: Window<Periods>): void {
    this.#close(moved);
  }

  /** Applies the deletions of tenants. */
  beginBatch(batch: readonly BatchMessage[]): void {
    for (const step of this.#steps)
      for (const tenant of batch.flatMap(({ publication }) => deletedTenantOf(publication) ?? []))
        this.#table.forgetTenant(step, tenant);
  }

  /**
   * Call before the table's changes are taken.
   * @param time absent until the flow has seen its backlog, which may delete a tenant
   */
  endBatch(time: number | undefined): { readonly closed: readonly ClosedWindow[]; readonly dueAt: number } {
    for (const { windows } of time === undefined ? [] : this.#steps)
      for (const window of windows.values()) {
        if (this.#closed.length >= closedMax) break;
        this.#close(window);
        this.#table.delete(window);
      }
    const remain = this.#steps.some(({ windows }) => windows.size > 0);
    return { closed: this.#closed.splice(0), dueAt: remain ? -Infinity : Infinity };
  }

  #stepOf(name: string): StepWindows<Periods> {
    const known = this.#steps.find((step) => step.name === name);
    if (known !== undefined) return known;
    const step = this.#table.addStep(name, unlimited, this);
    this.#steps.push(step);
    return step;
  }

  #keepUnwritten({ key, at, number, unwritten, content }: Window<LastReadings>): void {
    const head = bareHeadOf(number, key);
    const readings = content.snapshot().slice(-unwritten).join(",");
    const window = this.#table.touch(this.#stepOf(unwrittenStepName), { key: withoutRetries(key), at });
    this.#table.change(window, [
      ["open", at, 1, head],
      ["add", at, at, 0, readings],
    ]);
  }

  #close({ key, content }: Window<Periods>): void {
    for (const period of content.open) {
      const { head, start, totals } = period;
      if (head === null) continue;
      const folded = totals === null ? "" : `,"totals":${totals}`;
      const payload = `{"key":${localName(key)},"window":[${unwrittenOf(period)}]${folded}}`;
      this.#closed.push({ head, payload, start, offset: 0, firstId: null, position: removedPosition });
    }
  }
}
