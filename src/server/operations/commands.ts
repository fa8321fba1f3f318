// The shard's part of a device call: finds the receivers of a command, and sends a command to a single client.
import type { OutgoingMessage, ReadonlyMessage } from "../../mqtt/hooks/mod.ts";
import { DropReason, dropReasonNames } from "../../mqtt/session/mod.ts";
import type { OperationShard } from "./operation.ts";
import { check, limitOf, publicationOf } from "./publish.ts";
import { routedTopicOf, sessionKeyOf, type TenantArgs } from "./tenants.ts";

/** The state of the most reachable subscriber of a topic. */
export type Reachability = "online" | "offline" | "denied" | "noSubscriber";

/** A message for a single client. Its Correlation Data must be unique. */
export interface CommandArgs extends OutgoingMessage {
  readonly clientId: string;
  /** True if the message is queued for an offline client. */
  readonly queues: boolean;
  /** How long to wait for the acknowledgement, at most 60. With 0, the result is `sent`. */
  readonly waitSeconds: number;
}

/** The result of sending a command. */
export type CommandOutcome = Exclude<Reachability, "online"> | "sent" | "acknowledged" | "refused" | "timedOut";

/** The commands of one shard. It observes acknowledgements only while a command waits. */
export class Commands {
  readonly #shard: OperationShard;
  /** By Correlation Data. */
  readonly #waiting = new Map<string, (outcome: CommandOutcome) => void>();
  #listeners: readonly (() => void)[] = [];

  constructor(shard: OperationShard) {
    this.#shard = shard;
  }

  reachability(args: { readonly topic: string } & TenantArgs): Reachability {
    const { router, dispatcher } = this.#shard.context.dependencies;
    const topic = router.topics.findName(routedTopicOf(args));
    if (dispatcher.appender?.wants(topic) === true) return "online";
    const { direct, shared, remote } = router.route(topic);
    const groups = [...shared, ...(remote?.groups.flatMap(({ local }) => local ?? []) ?? [])];
    let best: Reachability = "noSubscriber";
    for (const subscriptions of [direct, ...groups.map(({ members }) => members)]) {
      for (const { subscriber } of subscriptions) {
        const isAllowed = subscriber.mayReceive(topic.name);
        if (isAllowed && subscriber.online) return "online";
        if (best !== "offline") best = isAllowed ? "offline" : "denied";
      }
    }
    return best;
  }

  /** Returns null if the client's session is not on this shard. */
  async send(args: CommandArgs): Promise<CommandOutcome | null> {
    if (this.#shard.context.dependencies.sessions.get(sessionKeyOf(args)) === null) return null;
    const checked = await check(this.#shard, args);
    if (checked.kind !== "passed") return "refused";
    // The call depends on its own properties.
    return this.#deliver({ ...checked.message, properties: { ...checked.message.properties, ...args.properties } });
  }

  #deliver(args: CommandArgs): Promise<CommandOutcome | null> {
    const shard = this.#shard;
    const { router, dispatcher, sessions, turn, journal } = shard.context.dependencies;
    return shard.act<CommandOutcome | null>(null, async () => {
      const session = sessions.get(sessionKeyOf(args));
      if (session === null) return null;
      if (!session.online && !args.queues) return "offline";
      const topic = router.topics.findName(routedTopicOf(args));
      if (limitOf(router, topic) !== null) return "refused";
      if (!session.mayReceive(topic.name)) return "denied";
      const subscription = router.route(topic).direct.find(({ subscriber }) => subscriber === session);
      if (subscription === undefined) return "noSubscriber";
      if (!session.online && subscription.qos === 0 && !session.queuesQos0) return "offline";
      turn.refreshNow();
      const publication = publicationOf(args, topic, turn.now, dispatcher).keep();
      publication.durable = dispatcher.levels.isDurable(topic);
      if (dispatcher.verdicts.judgeFor(publication, topic, subscription).kind !== "accepted") return "refused";
      const outcome = this.#expect(args);
      journal.begin();
      session.deliver(publication, subscription, false);
      if (journal.ticket > journal.committed) await shard.safe();
      if (args.waitSeconds === 0 || subscription.qos === 0) this.#waiting.get(keyOf(args))?.("sent");
      return outcome;
    });
  }

  #expect(args: CommandArgs): Promise<CommandOutcome> {
    const { promise, resolve } = Promise.withResolvers<CommandOutcome>();
    const { loop } = this.#shard.context.dependencies;
    const key = keyOf(args);
    const timer = args.waitSeconds === 0 ? null : loop.after(args.waitSeconds * 1000, () => settle("timedOut"));
    const settle = (outcome: CommandOutcome): void => {
      timer?.cancel();
      this.#waiting.delete(key);
      if (this.#waiting.size === 0) for (const stop of this.#listeners) stop();
      resolve(outcome);
    };
    if (this.#waiting.size === 0) this.#listen();
    this.#waiting.set(key, settle);
    return promise;
  }

  #listen(): void {
    const { hooks } = this.#shard.context.dependencies;
    const settle = (message: ReadonlyMessage | null, outcome: CommandOutcome): void => {
      // A device's reply has the same Correlation Data, but it has a publisher.
      if (message?.publisherId === "") this.#waiting.get(keyOf(message))?.(outcome);
    };
    this.#listeners = [
      hooks.listen("acknowledged", ({ message, reasonCode }) =>
        settle(message, reasonCode < 0x80 ? "acknowledged" : "refused"),
      ),
      hooks.listen("dropped", ({ message, reason }) => settle(message, dropOutcomes.get(reason) ?? "refused")),
    ];
  }
}

const dropOutcomes = new Map<string | undefined, CommandOutcome>([
  [dropReasonNames[DropReason.denied], "denied"],
  [dropReasonNames[DropReason.hook], "denied"],
  [dropReasonNames[DropReason.expired], "timedOut"],
]);

function keyOf({ properties }: Pick<OutgoingMessage, "properties">): string {
  return Buffer.from(properties?.correlationData ?? []).toString("latin1");
}
