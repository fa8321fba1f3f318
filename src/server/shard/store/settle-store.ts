// Delivers the messages in transit between shards to their queues, in a view of a data directory. Only their possible
// receivers are restored, so that a backup does not need the memory of a second broker.
import { silentLogger, systemClock, unpredictableRandom } from "../../../foundation/base/mod.ts";
import type { Config } from "../../../foundation/config/mod.ts";
import { parseFilter } from "../../../foundation/protocol/mod.ts";
import { isReservedClientId } from "../../../mqtt/session/mod.ts";
import { LocalJournal, type StoreView, type StoreVisitor, type ViewReader } from "../../../storage/store/mod.ts";
import { restoreShard } from "./restore-shard.ts";
import { settingsOf } from "../settings/settings.ts";
import { Shard } from "../shard.ts";

/** Topic names, level by level. */
type TopicTree = Map<string, TopicTree>;

/** Sessions, by number. */
interface Receivers {
  readonly sessions: ReadonlySet<number>;
  /** These sessions must not expire, which would delete their unpublished wills. */
  readonly withWills: ReadonlySet<number>;
}

const neverExpires = 0xffff_ffff;

const ignore = (): void => {};

/** Unlike a startup, this function publishes no will and no delayed message. @throws AkasaError `store_damaged` */
export async function settleStore(view: StoreView, config: Config): Promise<void> {
  const receivers = await findReceivers(await view.reader((stored) => stored));
  const services = { clock: systemClock, logger: silentLogger };
  const journal = new LocalJournal(view.borrow(), { storeBytesMax: Infinity }, services);
  const shard = new Shard(settingsOf(config, 1), { ...services, random: unpredictableRandom(), journal });
  try {
    await restoreShard(shard, journal, silentLogger, (restorer) => limitedTo(receivers, restorer));
  } finally {
    await shard.stop(0);
  }
}

/** Returns at least the sessions whose queues may change. Shared groups are always complete. */
async function findReceivers(reader: ViewReader): Promise<Receivers> {
  const { topics, sessions } = await reader.transits();
  const tree: TopicTree = new Map();
  for (const topic of topics) {
    let node = tree;
    for (const level of topic.split("/")) {
      if (!node.has(level)) node.set(level, new Map());
      node = node.get(level) as TopicTree;
    }
  }
  const session = (number: number, clientId: string): void => {
    if (isReservedClientId(clientId)) sessions.add(number);
  };
  const subscription = (number: number, filter: string): void => {
    if (parseFilter(filter)?.shareName !== null || mayMatch(tree, filter.split("/"))) sessions.add(number);
  };
  const withWills = new Set<number>();
  const will = (number: number): void => {
    if (sessions.has(number)) withWills.add(number);
  };
  const others = { presence: ignore, received: ignore, retained: ignore, endSessions: ignore };
  for await (const _ of reader.sessions({ ...others, session, subscription, will }));
  return { sessions, withWills };
}

/** Returns true if a filter matches a topic, or the first levels of a topic. */
function mayMatch(tree: TopicTree, filter: readonly string[]): boolean {
  let nodes = [tree];
  for (const level of filter) {
    if (level === "#" || nodes.length === 0) break;
    nodes = nodes.flatMap((node) => (level === "+" ? [...node.values()] : (node.get(level) ?? [])));
  }
  return nodes.length > 0;
}

/** Passes on what a delivery to these sessions needs. The restorer ignores the data of sessions that it lacks. */
function limitedTo({ sessions, withWills }: Receivers, restorer: Required<StoreVisitor>): StoreVisitor {
  return {
    session: (session, clientId, expirySeconds) => {
      if (!sessions.has(session)) return;
      restorer.session(session, clientId, expirySeconds > 0 && withWills.has(session) ? neverExpires : expirySeconds);
    },
    lastConnection: (...fields) => restorer.lastConnection(...fields),
    presence: (...fields) => restorer.presence(...fields),
    shardIndex: (...fields) => restorer.shardIndex(...fields),
    subscription: (...fields) => restorer.subscription(...fields),
    record: (...fields) => restorer.record(...fields),
    queue: (queue) => restorer.queue(queue),
    mark: (mark) => restorer.mark(mark),
    forwarded: (message) => restorer.forwarded(message),
    will: ignore,
    received: ignore,
    retained: ignore,
  };
}
