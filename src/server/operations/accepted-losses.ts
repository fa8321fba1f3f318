// The causes of losses that an operator has accepted. Each is a record of the broker, which all nodes and backups have.
import { recordTopicOf } from "../../foundation/protocol/mod.ts";
import { originOf } from "../../mqtt/hooks/mod.ts";
import type { Loss, LossCause } from "../../mqtt/session/mod.ts";
import { SaveSchedule } from "./save-schedule.ts";
import { type StateHolder, retainState } from "./state-messages.ts";
import { type SlotOfShard, StoredLosses } from "./stored-losses.ts";

/** Who has accepted a cause, and when. */
export interface Acceptance {
  readonly by: string;
  /** Milliseconds since the Unix epoch. */
  readonly at: number;
}

/** A cause whose losses are intended. */
export interface AcceptedLoss extends LossCause, Pick<Loss, "id" | "tenant"> {
  readonly accepted: Acceptance;
}

const prefix = "accepted-";

/** One shard's view of the accepted causes, which decide which of its losses are problems. */
export class AcceptedLosses {
  readonly #shard: StateHolder;
  readonly #records: StoredLosses;
  readonly #schedule: SaveSchedule;
  /** The causes that were in effect at the last review. */
  #inEffect: ReadonlySet<string> = new Set();

  constructor(shard: StateHolder, slot: SlotOfShard) {
    this.#shard = shard;
    this.#records = new StoredLosses(shard, slot);
    const { loop, journal } = shard.context.dependencies;
    this.#schedule = new SaveSchedule(loop, () => {
      this.save("all");
      return journal.canCommit;
    });
  }

  /** Stores the losses from now on as they happen. Call when the retained messages are restored. */
  start(): void {
    const { losses } = this.#shard.context.statistics;
    losses.listen(this.#schedule.onLoss);
    if (losses.list().length > 0) this.#schedule.onLoss("first");
  }

  /** Cancels the pending write. */
  stop(): void {
    this.#shard.context.statistics.losses.listen(null);
    this.#schedule.cancel();
  }

  /**
   * Returns the accepted causes whose rules are unchanged, and deletes the causes whose rules have changed on this
   * shard. A rule that this shard has never had may still be in use on another node.
   */
  review(): AcceptedLoss[] {
    const { statistics, dependencies } = this.#shard.context;
    this.#records.restore();
    const stored = this.#stored();
    const current = stored.flatMap((loss) => this.withCurrentRule(loss) ?? []);
    const before = this.#inEffect;
    this.#inEffect = new Set(current.map(({ id }) => id));
    for (const { id } of stored) {
      if (!before.has(id) || this.#inEffect.has(id)) continue;
      // These losses were accepted when they happened.
      statistics.losses.clear((entry) => entry.id === id);
      void this.#shard.act(null, () => {
        dependencies.journal.begin();
        this.write(id, null);
        return null;
      });
    }
    return current;
  }

  /** Returns this shard's losses whose causes are not accepted. */
  problems(): Loss[] {
    const { statistics, dependencies } = this.#shard.context;
    statistics.refusedSubscriptions.remind(dependencies.loop.now(), dependencies.sessions);
    return this.save("entries");
  }

  /** Stores and returns the losses whose causes are not accepted. See {@link StoredLosses.save}. */
  save(changes: "entries" | "all"): Loss[] {
    this.review();
    const losses = this.#shard.context.statistics.losses.list().filter(({ id }) => !this.#inEffect.has(id));
    this.#records.save(losses, changes);
    return losses;
  }

  /** Removes the selected losses from the table and from the store, and returns their identifiers. */
  clear(selects: (loss: { readonly id: string; readonly tenant: string | undefined }) => boolean): string[] {
    this.#records.restore();
    const ids = this.#shard.context.statistics.losses.clear(selects);
    this.save("entries");
    return ids;
  }

  /** Stores a cause, or with null deletes it. The caller begins the journal's transaction. */
  write(id: string, loss: AcceptedLoss | null): void {
    retainState(this.#shard, recordTopicOf(prefix + id), loss === null ? "" : JSON.stringify(loss));
  }

  /** Forgets a tenant's losses and accepted causes. */
  forgetTenant(tenant: string): void {
    this.clear((loss) => loss.tenant === tenant);
    for (const loss of this.#stored()) if (loss.tenant === tenant) this.write(loss.id, null);
  }

  #stored(): AcceptedLoss[] {
    const { records } = this.#shard.context.dependencies.retained;
    return [...records].flatMap(([name, text]) => (name.startsWith(prefix) ? (JSON.parse(text) as AcceptedLoss) : []));
  }

  /** Returns the cause with the line that its rule has now, or null if the rule or limit has changed. */
  withCurrentRule(loss: AcceptedLoss): AcceptedLoss | null {
    const { authorizer, hooks, statistics } = this.#shard.context.dependencies;
    const { cause, source, version } = loss;
    if (cause === "access") {
      if (version === "") return loss;
      const origin = authorizer.locate?.(version) ?? null;
      return origin === null ? null : { ...loss, source: origin, reason: loss.reason.replace(source, () => origin) };
    }
    if (source === "") return version === statistics.losses.limitVersionOf(cause) ? loss : null;
    return hooks.modules.map(originOf).some((each) => each.source === source && each.version === version) ? loss : null;
  }
}
