// The built-in plugin that sends a command to a device, and waits for the reply or the acknowledgement.
import { isTenantName, randomToken } from "../../foundation/base/mod.ts";
import { isReservedTopic, isStoredTopicName, isTopicName, qualified } from "../../foundation/protocol/mod.ts";
import { definePlugin, type Plugin, type PluginContext } from "./plugin.ts";
import { type ExpectedReply, fieldsOf, Replies } from "./replies.ts";
import { RequestError } from "./request-error.ts";

/** A command for a device. It is sent with QoS 1, unless `atMostOnce` is set. */
export interface DeviceRequest {
  readonly topic: string;
  readonly payload?: Uint8Array | string;
  readonly tenant?: string | null;
  /** Sends the command only to this client, and accepts only its reply. Default: all subscribers of the topic. */
  readonly clientId?: string;
  /** `ack` waits for the PUBACK of `clientId`. Default: `reply`. */
  readonly waitFor?: "reply" | "ack";
  /** The topic of the reply; required for MQTT 3.1.1 devices. Default: a topic under `akasa/replies/`. */
  readonly replyTopic?: string;
  /** A top-level JSON field of the payload that the device copies into its reply on `replyTopic`. */
  readonly correlationField?: string;
  /** An integer from 1 to 60. Default: 10. */
  readonly timeoutSeconds?: number;
  /** Keeps the unsent command for this long, also for an offline device. Default: the command expires with the call. */
  readonly expirySeconds?: number;
  /** Sends the command with QoS 0, so that it is never sent again after a reconnect. Default: false. */
  readonly atMostOnce?: boolean;
  /** Stops waiting, and rejects with the signal's reason. The command is not recalled. */
  readonly signal?: AbortSignal;
}

/**
 * The result of a {@link DeviceRequest}. `sent`: the subscription has QoS 0, so there is no acknowledgement. `busy`:
 * too many calls are waiting. `refused`: a limit, a rule or the client rejected the command, or the broker is
 * stopping.
 */
export type DeviceResponse =
  | { readonly outcome: "replied"; readonly clientId: string; readonly payload: Buffer }
  | {
      readonly outcome:
        | "acknowledged"
        | "sent"
        | "noSubscriber"
        | "offline"
        | "denied"
        | "timedOut"
        | "refused"
        | "busy";
    };

/** The limits of a node. A tenant may use half, so that it cannot lock out the others. */
const callsMax = 10_000;
const bytesMax = 64 * 1024 * 1024;

/** Time for sending a command, in addition to the call's timeout. */
const sendMilliseconds = 10_000;

/** The waiting calls of a node. */
export class DeviceCalls {
  readonly #context: Pick<PluginContext, "broker" | "clock">;
  readonly #replies: Replies;
  readonly #replyTopic = `akasa/replies/${randomToken()}`;
  readonly #waiting = new Set<(response: DeviceResponse) => void>();
  /** By tenant; the key null has the totals. */
  readonly #usage = new Map<string | null, { readonly calls: number; readonly bytes: number }>();

  constructor(context: Pick<PluginContext, "broker" | "clock">) {
    this.#context = context;
    this.#replies = new Replies(context.broker);
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /** @throws AkasaError `usage` for an invalid request */
  async call(request: DeviceRequest): Promise<DeviceResponse> {
    checkRequest(request);
    const { tenant = null, clientId, signal, timeoutSeconds = 10, replyTopic: topic = this.#replyTopic } = request;
    signal?.throwIfAborted();
    const fallback = fallbackOf(request);
    const bytes = Buffer.byteLength(request.payload ?? "") + request.topic.length + topic.length;
    if (!this.#hasRoom(null, bytes, 1) || (tenant !== null && !this.#hasRoom(tenant, bytes, 0.5)))
      return { outcome: "busy" };
    const { clock } = this.#context;
    const { promise, resolve, reject } = Promise.withResolvers<DeviceResponse>();
    const finish = (response: DeviceResponse): void => {
      this.#waiting.delete(finish);
      this.#replies.remove(reply);
      timer.cancel();
      signal?.removeEventListener("abort", abort);
      resolve(response);
    };
    const fail = (error: unknown): void => {
      reject(error);
      finish({ outcome: "refused" });
    };
    const abort = (): void => fail(signal?.reason);
    const timeOut = (): void => finish({ outcome: "timedOut" });
    const receive: ExpectedReply["receive"] = ({ publisherId, payload }) =>
      finish({ outcome: "replied", clientId: publisherId, payload });
    const reply = { tenant, topic, clientId, fallback, receive, correlationData: randomToken() };
    let timer = clock.after(timeoutSeconds * 1000 + sendMilliseconds, timeOut);
    signal?.addEventListener("abort", abort);
    this.#waiting.add(finish);
    this.#count(tenant, 1, bytes);
    const send = async (): Promise<void> => {
      const response = await this.#send({ ...request, timeoutSeconds }, reply, () => this.#waiting.has(finish));
      if (response !== null) finish(response);
      if (!this.#waiting.has(finish)) return;
      // The timeout starts after the command's expiry has started, so a call never times out first.
      timer.cancel();
      timer = clock.after(timeoutSeconds * 1000, timeOut);
    };
    // An aborted call counts for as long as a shard waits for its acknowledgement.
    void Promise.allSettled([send().catch(fail), promise]).then(() => this.#count(tenant, -1, -bytes));
    return promise;
  }

  stop(): void {
    for (const finish of this.#waiting) finish({ outcome: "refused" });
  }

  /** Returns null if the call now waits for the reply. */
  async #send(
    request: DeviceRequest & { readonly timeoutSeconds: number },
    reply: ExpectedReply,
    isWaiting: () => boolean,
  ): Promise<DeviceResponse | null> {
    const { broker } = this.#context;
    const { topic, payload = "", tenant, clientId, timeoutSeconds, expirySeconds } = request;
    const [wantsReply, queues] = [request.waitFor !== "ack", expirySeconds !== undefined];
    if (clientId === undefined) {
      const state = await broker.call("reachability", { topic, tenant });
      if (state !== "online" && !(state === "offline" && queues)) return { outcome: state };
    }
    if (wantsReply && isWaiting()) await this.#replies.add(reply);
    if (!isWaiting()) return null;
    const properties = {
      messageExpiryInterval: expirySeconds ?? timeoutSeconds,
      correlationData: new TextEncoder().encode(reply.correlationData),
      ...(wantsReply ? { responseTopic: reply.topic } : {}),
    };
    const message = { topic, payload, tenant, qos: request.atMostOnce === true ? 0 : 1, properties } as const;
    if (clientId === undefined) {
      const { outcome } = await broker.publish(message);
      return outcome === "matched" ? null : { outcome: outcome === "unmatched" ? "noSubscriber" : outcome };
    }
    // Copied, because posting a small Buffer to a shard would clone its whole pool.
    const bytes = typeof payload === "string" ? payload : new Uint8Array(payload);
    const waitSeconds = wantsReply ? 0 : timeoutSeconds;
    const outcome =
      (await broker.call("sendCommand", { ...message, payload: bytes, clientId, queues, waitSeconds })) ?? "offline";
    return wantsReply && (outcome === "sent" || outcome === "acknowledged") ? null : { outcome };
  }

  #hasRoom(tenant: string | null, more: number, share: number): boolean {
    const { calls, bytes } = this.#usage.get(tenant) ?? { calls: 0, bytes: 0 };
    return calls < callsMax * share && bytes + more <= bytesMax * share;
  }

  #count(tenant: string | null, calls: number, bytes: number): void {
    for (const key of new Set([null, tenant])) {
      const used = this.#usage.get(key) ?? { calls: 0, bytes: 0 };
      if (used.calls + calls === 0) this.#usage.delete(key);
      else this.#usage.set(key, { calls: used.calls + calls, bytes: used.bytes + bytes });
    }
  }
}

function expect(isValid: boolean, field: keyof DeviceRequest, expected: string): asserts isValid {
  if (!isValid) throw new RequestError(field, expected);
}

function checkRequest(request: DeviceRequest): void {
  const { topic, tenant = null, replyTopic, waitFor = "reply", timeoutSeconds = 10, expirySeconds = 1 } = request;
  const isTopic = (name: string): boolean =>
    isTopicName(name) && !isReservedTopic(name) && isStoredTopicName(qualified(tenant, name));
  const isUpTo = (value: number, max: number): boolean => Number.isInteger(value) && value >= 1 && value <= max;
  expect(tenant === null || isTenantName(tenant), "tenant", "a tenant name");
  expect(isTopic(topic), "topic", "a topic name without + and # that is not reserved for the broker");
  expect(isUpTo(timeoutSeconds, 60), "timeoutSeconds", "an integer from 1 to 60");
  expect(isUpTo(expirySeconds, 0xffff_ffff), "expirySeconds", "an integer from 1 to 4294967295");
  expect(["reply", "ack"].includes(waitFor), "waitFor", "reply or ack");
  expect(waitFor === "reply" || request.clientId !== undefined, "clientId", "the client that acknowledges the command");
  const { atMostOnce = false } = request;
  expect(typeof atMostOnce === "boolean", "atMostOnce", "true or false");
  expect(!atMostOnce || waitFor === "reply", "waitFor", "reply, because an at-most-once command is not acknowledged");
  expect(
    !atMostOnce || request.expirySeconds === undefined,
    "expirySeconds",
    "no value, because an at-most-once command expires with its call",
  );
  if (replyTopic === undefined)
    return expect(request.correlationField === undefined, "replyTopic", "a topic, because a correlation field is set");
  expect(waitFor === "reply", "replyTopic", "no topic, because the call waits for an acknowledgement");
  expect(isTopic(replyTopic) && !replyTopic.startsWith("$"), "replyTopic", "a topic name without +, # and a leading $");
  return expect(replyTopic !== topic, "replyTopic", "a topic other than the command's topic");
}

function fallbackOf({ replyTopic, correlationField: field, payload = "" }: DeviceRequest): ExpectedReply["fallback"] {
  if (field === undefined) return replyTopic === undefined ? null : { field: null, value: "" };
  const value = fieldsOf(Buffer.from(payload)).get(field);
  expect(value !== undefined, "correlationField", "a top-level field of a JSON payload of at most 256 KiB");
  return { field, value };
}

/** Started on the first call. */
export const plugin: Plugin = definePlugin({
  name: "requests",
  start: (context) => new DeviceCalls(context),
  stop: (calls) => calls.stop(),
  metrics: { waiting: { type: "gauge", help: "Device calls that are waiting.", read: (calls) => calls.waiting } },
});
