// The queues and dead letters that no running flow reads: queues whose flow file is invalid or gone, and queues that
// are being moved.
import { type Logger, pause } from "../../../foundation/base/mod.ts";
import { localName } from "../../../foundation/protocol/mod.ts";
import { DropReason, type LocalClient, type LocalSession } from "../../../mqtt/session/mod.ts";
import type { Streams } from "../../../mqtt/streams/mod.ts";
import type { StreamCursor } from "../../../storage/store/mod.ts";
import { streamAddressOf } from "../definition/stream-address.ts";
import { queueDefaults } from "../definition/flow-keys.ts";
import { deadLetterClientIdsOf, DeadLetters } from "./dead-letters.ts";
import { type FlowState, type FlowStatus, isAlmostFull } from "./flow-status.ts";
import { OrphanedWindows } from "./orphaned-windows.ts";
import { type MoveNames, moveOf, QueueMove, type QueueMoveDependencies } from "./queue-move.ts";
import { stateClientIdsOf, windowsClientIdOf } from "./stored-windows.ts";
import { cursorFiltersOf, cursorsOf, lagOf } from "./stream-positions.ts";

/** What the flow files say about a name. `active`: a flow reads the queue, or is restarting and will read it. */
export type QueueOwner =
  | { readonly kind: "active" }
  | { readonly kind: "invalid"; readonly problem: string }
  | { readonly kind: "none"; readonly reason: string };

/** The contents of a flow's queues. */
export interface QueueCounts {
  readonly messages: number;
  readonly deadLetters: number;
}

/** What an orphaned queue has besides its {@link QueueCounts}. */
export interface Backlog {
  readonly openWindows: number;
  readonly unreadStreams: readonly string[];
  /** The messages after its positions in those streams. */
  readonly unreadMessages: number;
}

/** Dependencies of {@link InactiveQueues}. */
export interface InactiveQueuesDependencies extends QueueMoveDependencies {
  readonly ownerOf: (name: string) => QueueOwner;
  /** Returns true if a renamed flow is waiting for this queue. */
  readonly isRenamed: (name: string) => boolean;
  /** Called when a move has released the queues of both flows. */
  readonly onMoved: (names: MoveNames) => void;
  /** Returns true if only a failed cluster node may have the flow's file. Default: never. */
  readonly mayLackFile?: (flow: string) => boolean;
  readonly logger: Logger;
}

/** What is known about an inactive flow, until it runs again. */
interface Inactive {
  /** When the queue was found to be inactive, in monotonic milliseconds. */
  readonly since: number;
  almostFull: boolean;
  isLogged: boolean;
  wasSubscribed: boolean;
  /** Arrival time of the oldest message in monotonic milliseconds; null until it has been read. */
  oldest: number | null;
  isReadingOldest: boolean;
  /** A closed client of the queue. */
  client: LocalClient | null;
  deadLetters: DeadLetters | null;
  windows: OrphanedWindows | null;
  /** The cursors of an orphaned queue. Null until they are requested. */
  positions: { readonly streams: Streams | null; readonly cursors: readonly StreamCursor[] } | "reading" | null;
  /** When the flow turned out to have left no backlog, in monotonic milliseconds; null if it has a backlog. */
  spentAt: number | null;
}

/** How long a flow without a backlog keeps its positions and windows with `length`, unless it is being renamed. */
const spentMilliseconds = 60_000;

/** How long a closed queue waits for a rename to move it. After that, the rename is stuck and the queue is orphaned. */
const renameMilliseconds = 120_000;

const noDelivery = { windowMessages: 1, windowBytes: 1, receive: (): void => {} };

/** Reports, moves and deletes inactive queues, and keeps orphaned queues from refusing publishers. */
export class InactiveQueues {
  readonly #dependencies: InactiveQueuesDependencies;
  readonly #inactive = new Map<string, Inactive>();
  readonly #moves = new Set<QueueMove>();
  #isStopped = false;

  constructor(dependencies: InactiveQueuesDependencies) {
    this.#dependencies = dependencies;
  }

  /** Continues the moves that the previous process did not complete. Call before any flow opens. */
  resumeMoves(): void {
    const interrupted = Array.from(this.#dependencies.sessions.keys(), moveOf).filter((names) => names !== null);
    for (const names of interrupted) void this.move(names).done;
  }

  /** True while the flow's queue is the source or the target of a move. */
  isMoving(name: string): boolean {
    return this.#moveWith(name) !== undefined;
  }

  countsOf(name: string): QueueCounts {
    const { sessions } = this.#dependencies;
    return {
      messages: sessions.get(`$flow/${name}`)?.load ?? 0,
      deadLetters: deadLetterClientIdsOf(name).reduce((sum, clientId) => sum + (sessions.get(clientId)?.load ?? 0), 0),
    };
  }

  /** True if the store has a queue or dead-letter queue with this name, even an empty one. */
  has(name: string): boolean {
    return this.#names().has(name);
  }

  /** The status of the inactive flows. Empty orphaned queues are omitted. @param invalid names of invalid files */
  read(invalid: Iterable<string>): FlowStatus[] {
    return [...new Set([...invalid, ...this.#names()])].toSorted().flatMap((name) => this.#statusOf(name) ?? []);
  }

  /** Applies the owner's state to each queue, and logs changes. Call after a change and once per second. */
  update(): void {
    for (const name of this.#names()) {
      const owner = this.#ownerOf(name);
      const session = this.#dependencies.sessions.get(`$flow/${name}`);
      if (owner.kind === "active" || this.isMoving(name) || session?.online === true) continue;
      if (owner.kind === "invalid" && !this.#inactive.has(name) && this.#dependencies.ownerOf(name).kind === "none")
        this.#dependencies.logger.error("flow file is missing on this node; messages stay queued", { flow: name });
      const inactive = this.#inactiveOf(name);
      if (owner.kind === "none") this.#orphan(name, inactive, owner.reason);
      if (session === undefined) continue;
      if (owner.kind === "invalid") this.#limit(name, session, inactive);
      this.#readOldest(session, inactive);
    }
  }

  /** The dead letters of an inactive flow; null if it has no dead-letter queue or is being moved. */
  deadLettersOf(flow: string): DeadLetters | null {
    const { sessions, openClient, ownerOf } = this.#dependencies;
    const isClosing = sessions.get(`$flow/${flow}`)?.online === true;
    const [hasRejected, hasEvictions] = deadLetterClientIdsOf(flow).map((clientId) => sessions.has(clientId));
    if (hasRejected !== true || ownerOf(flow).kind === "active" || isClosing) return null;
    if (this.isMoving(flow)) return null;
    return (this.#inactiveOf(flow).deadLetters ??= new DeadLetters({
      flow,
      messagesMax: Infinity,
      hasEvictions,
      openClient,
    }));
  }

  /** What the target of a move must be able to continue. */
  async backlogOf(name: string): Promise<Backlog> {
    const inactive = this.#inactive.get(name);
    const isLoading = (): boolean => inactive?.windows?.isReading === true || inactive?.positions === "reading";
    while (isLoading() && this.#inactive.get(name) === inactive) await pause(this.#dependencies.clock, 10);
    const unread = this.#unreadOf(inactive).filter(({ lag }) => lag > 0);
    return {
      openWindows: inactive?.windows?.counts.open ?? 0,
      unreadStreams: unread.map(({ stream }) => stream),
      unreadMessages: this.#lagOf(inactive),
    };
  }

  /** Must be called before a flow opens its queues. */
  release(name: string): void {
    if (typeof this.#inactive.get(name)?.spentAt === "number") this.#dropState(name);
    this.#forget(name);
  }

  #forget(name: string): void {
    this.#inactive.get(name)?.deadLetters?.close();
    this.#inactive.get(name)?.windows?.close();
    this.#inactive.delete(name);
  }

  /** Deletes a flow's queue and dead letters, which must be closed. Resolves when that is committed. */
  async delete(name: string): Promise<void> {
    const { sessions, logger } = this.#dependencies;
    this.release(name);
    logger.warn("orphaned flow queue deleted", { flow: name, ...this.countsOf(name) });
    const clientIds = [`$flow/${name}`, ...deadLetterClientIdsOf(name), ...stateClientIdsOf(name)];
    const found = clientIds.flatMap((clientId) => sessions.get(clientId) ?? []);
    const clients = found.map((session) => this.#open(session));
    for (const client of clients) client.deleteSession();
    await clients[0]?.committed();
  }

  /** Starts a move. `started` resolves when the move would continue after a crash, and `done` when it has ended. */
  move(names: MoveNames): { readonly started: Promise<void>; readonly done: Promise<boolean> } {
    if (this.#inactive.has(names.from)) this.#orphan(names.from, this.#inactiveOf(names.from), "it is being moved");
    this.#forget(names.from);
    this.#forget(names.to);
    const move = new QueueMove(names, this.#dependencies);
    this.#moves.add(move);
    this.#dependencies.logger.info("flow queue move started", {
      from: names.from,
      to: names.to,
      ...this.countsOf(names.from),
    });
    return { started: move.committed(), done: this.#run(move) };
  }

  stop(): void {
    this.#isStopped = true;
    for (const move of this.#moves) move.stop();
    for (const name of this.#inactive.keys()) this.release(name);
  }

  async #run(move: QueueMove): Promise<boolean> {
    if (!(await move.run())) return false;
    this.#moves.delete(move);
    const { from, to } = move.names;
    this.#dependencies.logger.info("flow queue move completed", { from, to, duplicates: move.duplicates });
    this.#dependencies.onMoved(move.names);
    return true;
  }

  /** After a failover, a missing file does not show that a subscribed flow was removed, so its queue keeps filling. */
  #ownerOf(name: string): QueueOwner {
    const { ownerOf, sessions, mayLackFile } = this.#dependencies;
    const owner = ownerOf(name);
    if (owner.kind !== "none" || mayLackFile?.(name) !== true) return owner;
    const session = sessions.get(`$flow/${name}`);
    if (session === undefined || session.subscriptions.size === 0 || this.#inactive.get(name)?.positions) return owner;
    return {
      kind: "invalid",
      problem: `${name}.yaml is missing on the node that has taken over; messages stay queued`,
    };
  }

  #awaitsRename(name: string): boolean {
    const { isRenamed, clock } = this.#dependencies;
    const now = clock.now();
    return isRenamed(name) && now - (this.#inactive.get(name)?.since ?? now) < renameMilliseconds;
  }

  #moveWith(name: string): QueueMove | undefined {
    return [...this.#moves].find(({ names }) => names.from === name || names.to === name);
  }

  #names(): Set<string> {
    const stored = Array.from(this.#dependencies.sessions.keys(), (id) => /^\$(?:flow|dead)\/([^/]+)$/.exec(id)?.[1]);
    const moving = Array.from(this.#moves, ({ names }) => [names.from, names.to]).flat();
    return new Set([...stored.filter((name) => name !== undefined), ...moving]);
  }

  #inactiveOf(name: string): Inactive {
    const inactive = this.#inactive.get(name) ?? {
      since: this.#dependencies.clock.now(),
      almostFull: false,
      isLogged: false,
      wasSubscribed: false,
      oldest: null,
      isReadingOldest: false,
      client: null,
      deadLetters: null,
      windows: null,
      positions: null,
      spentAt: null,
    };
    this.#inactive.set(name, inactive);
    return inactive;
  }

  #statusOf(name: string): FlowStatus | null {
    const { sessions, clock } = this.#dependencies;
    const owner = this.#ownerOf(name);
    const move = this.#moveWith(name);
    const session = sessions.get(`$flow/${name}`);
    const transfer = move?.names.to === name ? move.transfer : undefined;
    const { messages, deadLetters } = this.countsOf(name);
    const { open = 0, closed = 0 } = this.#inactive.get(name)?.windows?.counts ?? {};
    const windows = open + closed;
    const streamLag = this.#lagOf(this.#inactive.get(name));
    let state: FlowState;
    let error: string;
    if (move !== undefined) [state, error] = ["moving", ""];
    else if (owner.kind === "invalid") [state, error] = ["invalid", owner.problem];
    else if (owner.kind === "none" && windows > 0)
      [state, error] = ["orphaned", `${owner.reason}; time windows: ${open} open, ${closed} closed`];
    else if (owner.kind === "none" && messages + deadLetters + streamLag > 0)
      [state, error] = ["orphaned", owner.reason];
    else return null;
    if (state === "orphaned" && this.#awaitsRename(name)) [state, error] = ["moving", ""];
    const { oldest = null, almostFull = false } = this.#inactive.get(name) ?? {};
    const expired = session?.dropped[DropReason.expired] ?? 0;
    return {
      name,
      connection: "",
      state,
      error,
      written: 0,
      filtered: 0,
      unparsable: 0,
      unparsableSamples: [],
      deadLettersFull: false,
      dead: 0,
      expired,
      dropped: (session?.dropped.reduce((sum, count) => sum + count, 0) ?? 0) - expired,
      errors: 0,
      queuedMessages: messages + (transfer?.load ?? 0),
      queuedBytes: (session?.queuedBytes ?? 0) + (transfer?.queuedBytes ?? 0),
      oldestSeconds: oldest === null ? 0 : Math.max(0, clock.now() - oldest) / 1000,
      // An orphaned queue receives no messages, so it cannot fill up.
      queueFilled: state === "orphaned" ? 0 : Math.round((session?.filled ?? 0) * 1000) / 1000,
      almostFull,
      deadLetters,
      ...(state === "orphaned" ? { orphanedMessages: messages + deadLetters + windows + streamLag } : {}),
      ...(streamLag > 0 && { streamLag }),
    };
  }

  /** Unsubscribes an orphaned queue, which would otherwise fill up and refuse publishers. */
  #orphan(name: string, inactive: Inactive, reason: string): void {
    const { sessions, openClient, isRenamed, logger } = this.#dependencies;
    const session = sessions.get(`$flow/${name}`);
    inactive.almostFull = false;
    const kept = session === undefined ? [] : cursorFiltersOf(session);
    const wasSubscribed =
      session !== undefined && (session.subscriptions.size > kept.length || session.refusesWhenFull);
    if (wasSubscribed) {
      inactive.wasSubscribed = true;
      const client = openClient({ clientId: session.clientId, queueLimits: session.queueLimits, ...noDelivery });
      client.subscribe(kept);
      client.close();
    }
    if (kept.length > 0 && inactive.positions === null) void this.#readPositions(session, inactive);
    const windows = sessions.get(windowsClientIdOf(name));
    if (windows?.online === false) inactive.windows ??= new OrphanedWindows(windows, this.#dependencies);
    if (inactive.windows?.isReading === true || inactive.positions === "reading") return;
    const { open = 0, closed = 0 } = inactive.windows?.counts ?? {};
    const [streamLag, now] = [this.#lagOf(inactive), this.#dependencies.clock.now()];
    if ((session?.load ?? 0) + open + closed + streamLag === 0) inactive.spentAt ??= now;
    if (now - (inactive.spentAt ?? now) >= spentMilliseconds && !isRenamed(name)) this.#dropState(name);
    if (inactive.isLogged || this.#awaitsRename(name)) return;
    inactive.isLogged = true;
    const counts = { ...this.countsOf(name), windows: open + closed, ...(streamLag > 0 && { streamLag }) };
    if (counts.messages + counts.deadLetters + counts.windows + streamLag > 0) {
      const action = `akasa flows move ${name} NEW, or akasa flows delete ${name}`;
      logger.warn("flow queue is orphaned; its messages are kept", { flow: name, reason, ...counts, action });
    } else if (inactive.wasSubscribed) logger.info("flow removed; its queue was empty", { flow: name });
  }

  async #readPositions(session: LocalSession | undefined, inactive: Inactive): Promise<void> {
    inactive.positions = "reading";
    try {
      const streams = (await this.#dependencies.streams?.()) ?? null;
      await streams?.destinations.refresh("all");
      inactive.positions = { streams, cursors: await cursorsOf(streams, session) };
    } catch {
      // The store is failing. The next update tries again.
      inactive.positions = null;
      return;
    }
    if (!this.#isStopped) this.update();
  }

  #unreadOf(inactive: Inactive | undefined): { readonly stream: string; readonly lag: number }[] {
    const { positions = null, spentAt = null } = inactive ?? {};
    if (positions === null || positions === "reading" || spentAt !== null) return [];
    return positions.cursors.map((cursor) => ({
      stream: streamAddressOf(localName(cursor.filter))?.name ?? "",
      lag: lagOf(positions.streams, cursor),
    }));
  }

  #lagOf(inactive: Inactive | undefined): number {
    return this.#unreadOf(inactive).reduce((sum, { lag }) => sum + lag, 0);
  }

  /** Without a backlog, a later flow of this name starts afresh. A window with `length` would continue after a gap. */
  #dropState(name: string): void {
    const { sessions } = this.#dependencies;
    const [session, windows] = [sessions.get(`$flow/${name}`), sessions.get(windowsClientIdOf(name))];
    if (windows?.online === false) this.#open(windows).deleteSession();
    if (session?.online !== false || session.subscriptions.size === 0) return;
    const client = this.#open(session);
    client.subscribe([]);
    client.close();
  }

  /** A flow whose file has been invalid since startup keeps queuing messages, within the default limits. */
  #limit(flow: string, session: LocalSession, inactive: Inactive): void {
    const { openClient, logger } = this.#dependencies;
    // A flow that ran before its file became invalid keeps its previous limits.
    if (session.queueLimits.queuedMessagesMax === Infinity) {
      const { messages: queuedMessagesMax, bytes: queuedBytesMax } = queueDefaults;
      const queueLimits = { queuedMessagesMax, storedMessagesMax: 0, queuedBytesMax };
      openClient({ clientId: session.clientId, queueLimits, refusesWhenFull: true, ...noDelivery }).close();
    }
    const almostFull = isAlmostFull(session.filled, inactive);
    if (almostFull && !inactive.almostFull) {
      logger.warn("flow queue is almost full", { flow, percent: Math.floor(session.filled * 100) });
    }
    inactive.almostFull = almostFull;
  }

  #readOldest(session: LocalSession, inactive: Inactive): void {
    if (inactive.oldest !== null || inactive.isReadingOldest || session.load === 0) return;
    inactive.isReadingOldest = true;
    inactive.client ??= this.#open(session);
    inactive.client.close();
    inactive.client.oldestArrival().then(
      (oldest) => Object.assign(inactive, { oldest, isReadingOldest: false }),
      () => {
        // The store has been closed.
      },
    );
  }

  /** Opens a session without changing its limits. */
  #open({ clientId, queueLimits, refusesWhenFull }: LocalSession): LocalClient {
    return this.#dependencies.openClient({ clientId, queueLimits, refusesWhenFull, ...noDelivery });
  }
}
