import type { Clock } from "../../../foundation/base/mod.ts";
import type { LocalClient, LocalClientOptions } from "../../../mqtt/session/mod.ts";
import type { Publication } from "../../../storage/store/mod.ts";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import type { WindowOutcome } from "../windows/window-step.ts";
import type { FlowStatus } from "./flow-status.ts";
import { appendRecord, birthsClientIdOf } from "./stored-births.ts";

/** The client identifier of the session that stores the windows of a flow. Earlier releases reserve it too. */
export function windowsClientIdOf(flow: string): string {
  return `${birthsClientIdOf(flow)}/windows`;
}

/** The sessions with the state of a flow's steps, which move and are deleted with its queue. */
export function stateClientIdsOf(flow: string): readonly string[] {
  return [birthsClientIdOf(flow), windowsClientIdOf(flow)];
}

/** Evictions are reported for this long, because the devices of a fleet may send rarely. */
const shortageMilliseconds = 15 * 60_000;

/** Dependencies of {@link StoredWindows}. */
export interface WindowDependencies {
  readonly openClient: (options: LocalClientOptions) => LocalClient;
  readonly clock: Clock;
  /** Transfers the stored log to the flow thread. */
  readonly sendWindows?: (records: readonly string[]) => void;
  /** True if the flow has stored windows. */
  readonly hasWindows?: boolean;
}

/**
 * The log of a flow's windows, as the unacknowledged messages of a persistent session. The log changes in the turn in
 * which the flow acknowledges a batch, so it has exactly the readings that have left the queue, even after a crash.
 */
export class StoredWindows {
  readonly #dependencies: WindowDependencies;
  readonly #onLoaded: () => void;
  readonly #client: LocalClient;
  /** The records that have been read so far; null once the flow thread has them. */
  #loading: string[] | null;
  /** Obsolete records that the session has not delivered yet. Replaying them is harmless. */
  #obsolete = 0;
  #late = 0;
  #duplicates = 0;
  #uncompared = 0;
  #shortage = { bytes: 0, until: -Infinity };

  private constructor(flow: string, dependencies: WindowDependencies, onLoaded: () => void) {
    this.#dependencies = dependencies;
    this.#onLoaded = onLoaded;
    this.#client = dependencies.openClient({
      clientId: windowsClientIdOf(flow),
      queueLimits: { queuedMessagesMax: Infinity, storedMessagesMax: 0, queuedBytesMax: Infinity },
      windowMessages: 0xffff,
      windowBytes: Infinity,
      receive: (publication) => this.#read(publication),
    });
    this.#loading = this.#client.session.load === 0 ? null : [];
    this.#client.pumpLater();
  }

  /**
   * Returns null for a flow without a `window` or `silence` step, unless its earlier versions have left windows.
   * @param onLoaded called in a later turn, unless the log is empty
   */
  static open(
    { name, steps }: FlowDefinition,
    dependencies: WindowDependencies,
    onLoaded: () => void,
  ): StoredWindows | null {
    if (steps.some(({ window, silence }) => (window ?? silence) !== undefined))
      return new StoredWindows(name, dependencies, onLoaded);
    if (dependencies.hasWindows !== true) return null;
    const earlier = new StoredWindows(name, dependencies, onLoaded);
    if (earlier.isLoading) return earlier;
    earlier.#client.deleteSession();
    return null;
  }

  /** The flow must not send a batch while this is true. */
  get isLoading(): boolean {
    return this.#loading !== null;
  }

  read(): Pick<FlowStatus, "late" | "duplicates" | "hasUnusedId" | "neededWindowBytes"> {
    const { bytes, until } = this.#shortage;
    const isShort = this.#dependencies.clock.now() < until;
    return {
      late: this.#late,
      duplicates: this.#duplicates,
      ...(this.#uncompared > 0 && { hasUnusedId: true }),
      ...(isShort && { neededWindowBytes: bytes }),
    };
  }

  /** The caller must acknowledge the batch that caused the changes in the same turn. */
  store({ appended, dropped, late, duplicates, uncompared, bytesNeeded }: WindowOutcome): void {
    const now = this.#dependencies.clock.now();
    this.#late += late;
    this.#uncompared += uncompared;
    this.#duplicates += duplicates;
    if (bytesNeeded > 0) this.#shortage = { bytes: bytesNeeded, until: now + shortageMilliseconds };
    const count = Math.min(this.#obsolete + dropped, this.#client.taken);
    this.#obsolete += dropped - count;
    this.#client.acknowledge(count);
    if (appended.length === 0) return;
    // If a crash loses the records, it loses the acknowledgements too, and the readings enter again.
    this.#client.recordLazily(() => {
      for (const record of appended) appendRecord(this.#client.session, record, now, "windows");
    });
  }

  close(): void {
    this.#client.close();
  }

  #read({ payload }: Publication): void {
    const records = this.#loading;
    if (records === null || records.push(payload.toString()) < this.#client.session.load) return;
    this.#loading = null;
    this.#dependencies.sendWindows?.(records);
    this.#onLoaded();
  }
}
