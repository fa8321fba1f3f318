import type { HookPoint, HookRunner, Refused, SubscribeRequest, UnsubscribeRequest } from "../../hooks/mod.ts";
import {
  PacketType,
  type Properties,
  ReasonCode,
  type SubscribeEntry,
  type SubscribePacket,
  type UnsubscribePacket,
} from "../../../foundation/protocol/mod.ts";
import { failureIn } from "../failure-code.ts";
import { ConnectedClient } from "../connected-client.ts";
import type { Connection } from "../connection.ts";
import { type PacketSteps, resultOf } from "../input/packet-steps.ts";

/** The reason codes that hooks set for a packet's entries, by index; undefined if no hook decided. */
export type Decided = readonly (ReasonCode | undefined)[];

/** The result if there are no hooks. */
export const nothingDecided: Decided = [];

class Request<Entry> {
  readonly client: ConnectedClient;
  readonly entries: Entry[];
  readonly properties: Readonly<Properties>;
  readonly decided: (ReasonCode | undefined)[];
  readonly #responseType: PacketType;

  constructor(connection: Connection, entries: readonly Entry[], properties: Readonly<Properties>, answer: PacketType) {
    this.client = new ConnectedClient(connection);
    this.entries = [...entries];
    this.properties = properties;
    this.decided = entries.map(() => undefined);
    this.#responseType = answer;
  }

  /** Alias of `entries` for UNSUBSCRIBE. */
  get filters(): Entry[] {
    return this.entries;
  }

  refuse(index: number, reasonCode: ReasonCode): void {
    if (!Number.isInteger(index) || index < 0 || index >= this.decided.length) {
      throw new RangeError(`there is no entry ${index} to refuse`);
    }
    this.decided[index] ??= failureIn(this.#responseType, reasonCode);
  }

  refuseAll({ reasonCode }: Refused): void {
    for (const index of this.decided.keys()) this.refuse(index, reasonCode);
  }
}

/** Runs the `beforeSubscribe` hooks. Returns the modified packet and the hooks' decisions. */
export function* subscribeThroughHooks(
  connection: Connection,
  packet: SubscribePacket,
  point: HookPoint<"beforeSubscribe">,
): PacketSteps<{ packet: SubscribePacket; decided: Decided }> {
  const { hooks } = connection.context.dependencies;
  const request = new Request(connection, packet.entries, packet.properties, PacketType.suback);
  const event: SubscribeRequest = request;
  const verdict = yield* resultOf(hooks.decide(point, event));
  if (verdict !== null) request.refuseAll(verdict);
  const entries = packet.entries.map((sent, index) => {
    const entry = request.entries[index];
    if (typeof entry?.filter === "string" && [0, 1, 2].includes(entry.qos)) return { ...sent, ...entry };
    refuseInvalid(hooks, point, request, index);
    return sent;
  });
  return { packet: { ...packet, entries }, decided: request.decided };
}

/** A hook that removes an entry or makes it invalid has not approved what the client sent. */
function refuseInvalid(
  hooks: HookRunner,
  point: HookPoint<"beforeSubscribe"> | HookPoint<"beforeUnsubscribe">,
  request: Request<unknown>,
  index: number,
): void {
  if (request.decided[index] !== undefined) return;
  request.refuse(index, ReasonCode.implementationSpecificError);
  const error = new TypeError("a hook removed an entry or made it invalid: use request.refuse(index, reasonCode)");
  hooks.report(point.name, point.calls.map(({ module }) => module).join(", "), error);
}

/** Runs the unsubscribe hooks. Returns the modified packet and the hooks' decisions. */
export function* unsubscribeThroughHooks(
  connection: Connection,
  packet: UnsubscribePacket,
  point: HookPoint<"beforeUnsubscribe">,
): PacketSteps<{ packet: UnsubscribePacket; decided: Decided }> {
  const { hooks } = connection.context.dependencies;
  const request = new Request(connection, packet.filters, packet.properties, PacketType.unsuback);
  const event: UnsubscribeRequest = request;
  const verdict = yield* resultOf(hooks.decide(point, event));
  if (verdict !== null) request.refuseAll(verdict);
  const filters = packet.filters.map((sent, index) => {
    const filter: unknown = request.entries[index];
    if (typeof filter === "string") return filter;
    refuseInvalid(hooks, point, request, index);
    return sent;
  });
  return { packet: { ...packet, filters }, decided: request.decided };
}

/** Calls the `afterSubscribe` hooks. */
export function notifySubscribed(
  connection: Connection,
  entries: readonly SubscribeEntry[],
  reasonCodes: readonly ReasonCode[],
): void {
  const { hooks } = connection.context.dependencies;
  if (hooks.afterSubscribe === null) return;
  hooks.observe(hooks.afterSubscribe, { client: new ConnectedClient(connection), entries, reasonCodes });
}

/** Calls the `afterUnsubscribe` hooks. */
export function notifyUnsubscribed(
  connection: Connection,
  filters: readonly string[],
  reasonCodes: readonly ReasonCode[],
): void {
  const { hooks } = connection.context.dependencies;
  if (hooks.afterUnsubscribe === null) return;
  hooks.observe(hooks.afterUnsubscribe, { client: new ConnectedClient(connection), filters, reasonCodes });
}
