import { ReasonCode } from "../../../src/foundation/protocol/mod.ts";
import type { PacketHandler } from "../crash/wire-client.ts";
import { SimulatedWire } from "./clients.ts";
import type { Fault, World } from "./faults.ts";
import type { SimulatedNode } from "./simulated-node.ts";

/** The session has expired before the history counts the stored sessions. */
const persistent = { cleanStart: false, properties: { sessionExpiryInterval: 20 } } as const;

function connectTo({ run }: SimulatedNode, onPacket: PacketHandler["onPacket"]): SimulatedWire | null {
  const peer = run?.listeners[0]?.connect() ?? null;
  return run === null || peer === null ? null : new SimulatedWire(run, peer, { onPacket, onLost() {} }, () => {});
}

/**
 * Breaks a link until one of its nodes is evicted, while a session subscribes on the other node. After the SUBACK, the
 * evicted node must not acknowledge a message as having no subscriber.
 */
function evictWhileSubscribing({ timeline, etcd, nodes, network, note }: World, victim: SimulatedNode): () => void {
  const other = timeline.pick(nodes.filter((node) => node !== victim));
  const [cable, evicted] = [network.between(victim.index, other.index), victim.run?.name ?? ""];
  // The history's subscribers do not match a topic that begins with "$".
  const topic = `$eviction/${Math.floor(timeline.now)}`;
  const publisher = connectTo(victim, (packet) => {
    if (packet.type === "puback" && packet.reasonCode === ReasonCode.noMatchingSubscribers)
      timeline.fail(new Error("an evicted node has acknowledged a message without knowing its subscriber"));
  });
  const subscriber = connectTo(other, (packet) => {
    if (packet.type !== "suback") return;
    note("a session has subscribed during an eviction");
    publisher?.publish(topic, "late", { qos: 1 });
  });
  publisher?.connect(`${topic}/publisher`);
  subscriber?.connect(`${topic}/subscriber`, persistent);
  timeline.after(200, () => {
    cable.isBroken = true;
    subscriber?.subscribe(timeline.oneIn(2) ? topic : `$share/group/${topic}`);
  });
  timeline.after(1000 + timeline.random.below(500), () => {
    etcd.propose(() => etcd.revoke(evicted));
    // The evicted node is the last to learn of its eviction.
    victim.reach.state = "cut";
  });
  return () => {
    cable.isBroken = false;
    victim.reach.state = "good";
    for (const wire of [publisher, subscriber]) wire?.cut();
  };
}

/** Faults in which an evicted node keeps running. */
export const evictionFaults: Readonly<Record<"apart-until-eviction", Fault>> = {
  "apart-until-eviction": {
    millisecondsMin: 3000,
    millisecondsMax: 4000,
    isDeadly: true,
    strike: evictWhileSubscribing,
  },
};
