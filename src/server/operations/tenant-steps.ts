// What each shard does when a tenant is suspended or deleted; `tenant-changes.ts` has the order of the steps.
import { closeLockedTenants } from "../../mqtt/connection/mod.ts";
import { isStateTopic, qualified, tenantOf, type TopicFilter } from "../../foundation/protocol/mod.ts";
import { type LocalSession, type Session } from "../../mqtt/session/mod.ts";
import { isCommitted } from "./commit-wait.ts";
import { deleteTenantMessages } from "./delete-tenant-messages.ts";
import type { OperationShard } from "./operation.ts";
import type { DeletedData, StepResult, TenantStep } from "./tenant-change-args.ts";

/** The result of a step that has removed nothing. */
export const nothingDeleted: DeletedData = {
  sessions: 0,
  retainedMessages: 0,
  delayedMessages: 0,
  flowMessages: 0,
  streams: 0,
};

/** How long a shard waits for a state that another shard has committed. */
const timeoutMilliseconds = 10_000;
const pollMilliseconds = 10;

/** Items that are handled before other clients get a turn. */
const itemsPerTurn = 256;

/** Runs one step on this shard. Returns null if it is incomplete. */
export async function runStep(shard: OperationShard, { tenant, step, state }: TenantStep): Promise<StepResult> {
  const { retained, loop } = shard.context.dependencies;
  // Checked before every change: a concurrent deletion may have ended, and a new customer may have the name.
  const isCurrent = (): boolean => (retained.lockedTenants.get(tenant) ?? "active") === state;
  for (let waited = 0; !isCurrent(); waited += pollMilliseconds) {
    if (waited >= timeoutMilliseconds) return null;
    await new Promise<void>((resolve) => void loop.after(pollMilliseconds, resolve));
  }
  if (step === "apply") {
    await closeLockedTenants(shard.context);
    return (await shard.recordSuspension({ tenants: [tenant], suspended: state !== "active" })) ? nothingDeleted : null;
  }
  const deletion = new ShardDeletion(shard, tenant, isCurrent);
  const result = step === "delete" ? await deletion.deleteData() : await deletion.forgetHistory();
  return (await isCommitted(shard)) && isCurrent() ? result : null;
}

/** The part of a deletion that concerns one shard. */
class ShardDeletion {
  readonly #shard: OperationShard;
  readonly #tenant: string;
  readonly #isCurrent: () => boolean;

  constructor(shard: OperationShard, tenant: string, isCurrent: () => boolean) {
    this.#shard = shard;
    this.#tenant = tenant;
    this.#isCurrent = isCurrent;
  }

  async deleteData(): Promise<StepResult> {
    const { sessions, delayed } = this.#shard.context.dependencies;
    const ended = await this.#inTurns(sessions.clients(), (session) => this.#endSession(session));
    const delayedMessages = await this.#change(() => {
      this.#discardWills();
      return delayed.deleteTenant(this.#tenant);
    });
    const retainedMessages = await this.#deleteRetained();
    const flowMessages = await this.#deleteFlowMessages();
    if (ended === null || delayedMessages === null || retainedMessages === null || flowMessages === null) return null;
    return { sessions: ended, retainedMessages, delayedMessages, flowMessages, streams: 0 };
  }

  async forgetHistory(): Promise<StepResult> {
    const { context, conflicts, flows, acceptedLosses } = this.#shard;
    const { statistics, refusedClients, endedConnections, dependencies } = context;
    const tenant = this.#tenant;
    // The configuration may declare streams and queues of the tenant, which start again empty.
    if (context.streams !== null) await (await this.#shard.streams())?.declareAgain();
    return this.#change(() => {
      const { recentDrops, recentDiscards } = statistics;
      const { rates, meters } = dependencies.admission;
      for (const history of [refusedClients, endedConnections, conflicts, recentDrops, recentDiscards, rates, meters]) {
        history.forgetTenant(tenant);
      }
      context.problems.forgetTenant(tenant);
      acceptedLosses.forgetTenant(tenant);
      flows?.forgetTenant(tenant);
      dependencies.router.topics.evict((name) => tenantOf(name) === tenant);
      statistics.tenants.named(tenant).markDeleted();
      return nothingDeleted;
    });
  }

  /** Returns null, without running `change`, if the broker has stopped or the deletion is over. */
  #change<Result>(change: () => Result): Promise<Result | null> {
    return this.#shard.act<Result | null>(null, () => {
      if (!this.#isCurrent()) return null;
      this.#shard.context.dependencies.journal.begin();
      return change();
    });
  }

  /** Returns the number of items for which `remove` has returned true. */
  async #inTurns<Item>(items: Iterator<Item>, remove: (item: Item) => boolean): Promise<number | null> {
    const { loop } = this.#shard.context.dependencies;
    let removed = 0;
    for (;;) {
      const isDone = await this.#change(() => {
        for (let count = 0; count < itemsPerTurn; count++) {
          const next = items.next();
          if (next.done === true) return true;
          if (remove(next.value)) removed++;
        }
        return false;
      });
      if (isDone !== false) return isDone === null ? null : removed;
      const turn = Promise.withResolvers<void>();
      loop.workLater(() => {
        turn.resolve();
        return true;
      });
      await turn.promise;
    }
  }

  #endSession(session: Session): boolean {
    const { sessions } = this.#shard.context.dependencies;
    if (session.tenant?.name !== this.#tenant || sessions.get(session.clientId) !== session) return false;
    sessions.wills.cancel(session);
    sessions.end(session);
    return true;
  }

  #discardWills(): void {
    const { awaited, wills } = this.#shard.context.dependencies.sessions;
    for (const clientId of [...awaited.clientIds(), ...wills.clientIds()]) {
      if (tenantOf(clientId) !== this.#tenant) continue;
      awaited.returned(clientId);
      wills.discard(clientId);
    }
  }

  /** Each shard deletes its own copies. Publishing empty messages instead would send them to flows. */
  #deleteRetained(): Promise<number | null> {
    const { retained, dispatcher, journal } = this.#shard.context.dependencies;
    const filters = [qualified(this.#tenant, "#"), `${qualified(this.#tenant, "$").slice(0, -1)}#`];
    const messages = (function* () {
      for (const filter of filters) {
        for (const cursor = retained.match(filter as TopicFilter); !cursor.done;) yield cursor.next(1);
      }
    })();
    return this.#inTurns(messages, (message) => {
      if (message === null || isStateTopic(message.topic.name)) return false;
      if (dispatcher.levels.keeps(message.topic.name)) journal.log?.cleared(message.topic.bytes, 1);
      return retained.delete(message.topic.name);
    });
  }

  async #deleteFlowMessages(): Promise<number | null> {
    const { flows, context } = this.#shard;
    const { local } = context.dependencies.sessions;
    let deleted = 0;
    // A queue precedes its dead letters, because the flow runs again in between.
    const queues = Array.from(local).toSorted(([one], [other]) => other.localeCompare(one));
    for (const [clientId, queue] of queues) {
      const flow = /^\$(?:flow|dead)\/([^/]+)/.exec(clientId)?.[1];
      if (flow === undefined) continue;
      const hasWindows = clientId === `$flow/${flow}` && flows?.hasWindows(flow) === true;
      if (!hasWindows && !queue.shares.mayHave(this.#tenant)) continue;
      const work = (): Promise<number | null> => {
        if (clientId === `$flow/${flow}` && this.#isCurrent()) flows?.deleteWindows(flow, this.#tenant);
        return this.#deleteFrom(queue);
      };
      const count = await (flows === null ? work() : flows.whileClosed(flow, work));
      if (count === null) return null;
      deleted += count;
    }
    return deleted;
  }

  async #deleteFrom(queue: LocalSession): Promise<number | null> {
    const { sessions, loop } = this.#shard.context.dependencies;
    const isCurrent = (): boolean => {
      loop.wake();
      return this.#isCurrent() && sessions.local.get(queue.clientId) === queue;
    };
    return isCurrent() ? deleteTenantMessages(queue, this.#tenant, isCurrent).catch(() => null) : null;
  }
}
