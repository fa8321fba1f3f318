import { Judge } from "../../system/cluster/history/judge.ts";
import type { Publisher, Sent, Subscriber } from "./clients.ts";

/**
 * What is wrong with the messages that a subscriber has got. It is owed those that were acknowledged and were sent
 * after it had subscribed.
 */
export function faultsOf(subscriber: Subscriber, publishers: readonly Publisher[]): string[] {
  const judge = new Judge(subscriber.clientId);
  const prefix = subscriber.filter.slice(0, -1);
  const isOwed = ({ state, at, packet }: Sent): boolean =>
    state === "acknowledged" &&
    at > subscriber.subscribedAt &&
    packet.topic.startsWith(prefix) &&
    packet.payload.length > 0;
  const missing: string[] = [];
  for (const { clientId, sent } of publishers) {
    // The judge wants numbers without gaps, for each publisher and topic.
    const counts = new Map<string, number>();
    const ranks = new Map<Sent, number>();
    for (const each of sent.filter(isOwed)) {
      ranks.set(each, counts.get(each.packet.topic) ?? 0);
      counts.set(each.packet.topic, (ranks.get(each) ?? 0) + 1);
    }
    const come = new Set<Sent>();
    for (const { publisher, topic, number, qos, how } of subscriber.received) {
      if (publisher !== clientId) continue;
      const message = sent[number];
      if (message?.packet.topic !== topic) {
        judge.blame(`nobody has sent "${clientId} ${number}" to ${topic}`);
        continue;
      }
      come.add(message);
      const rank = ranks.get(message);
      const told = `: "${clientId} ${number}"${how}`;
      if (rank !== undefined) judge.take({ topic: `${topic} of ${clientId}, message`, number: rank, qos, how: told });
      else if (message.state === "refused" && !message.isRepeated) judge.blame(`what was refused has come${told}`);
    }
    for (const each of ranks.keys()) if (!come.has(each)) missing.push(`"${clientId} ${sent.indexOf(each)}"`);
  }
  const lost = missing.length === 0 ? [] : [`${subscriber.clientId}: ${missing.slice(0, 10).join(" ")} is missing`];
  return [...lost, ...judge.faults];
}
