// Applies a tenant's rate limits to the messages that its own accounts publish through the API.
import type { FastifyRequest } from "fastify";
import type { Broker } from "../../../server/broker/mod.ts";
import type { OutgoingMessage } from "../../../mqtt/hooks/mod.ts";
import { Problem } from "../problem.ts";

/** The longest time over which one request is spread. Clients and proxies time out on slower responses. */
const spreadSecondsMax = 10;

/**
 * Charges messages to the account's tenant, if it has one.
 * @returns for each message, the milliseconds from now until the rates allow it; empty if no tenant is charged
 * @throws Problem if the tenant has exceeded a rate, or if the messages would take too long. Nothing is charged.
 */
export async function chargeTenant(
  broker: Broker,
  { owner }: FastifyRequest,
  messages: readonly OutgoingMessage[],
): Promise<readonly number[]> {
  const tenant = owner?.tenant;
  if (tenant === undefined) return [];
  const { messagesIn, bytesIn } = await broker.call("tenantRates", { tenant });
  let payloadBytes = 0;
  const delays = messages.map(({ payload = "" }, index) => {
    // As over MQTT, the first second's worth passes at once, and a message waits only for the bytes before it.
    const seconds = Math.max(
      messagesIn === 0 ? 0 : (index + 1 - Math.max(1, messagesIn)) / messagesIn,
      bytesIn === 0 ? 0 : payloadBytes / bytesIn - 1,
    );
    payloadBytes += Buffer.byteLength(payload);
    return Math.max(0, seconds * 1000);
  });
  const fitting = delays.findIndex((delay) => delay > spreadSecondsMax * 1000);
  if (fitting >= 0)
    throw new Problem("tenant-rate", `the tenant's rate allows at most ${fitting} of these messages in one request`);
  const wait = await broker.call("admitTenantTraffic", { tenant, messages: messages.length, payloadBytes });
  const seconds = Math.ceil(wait / 1000);
  if (seconds > 0) throw new Problem("tenant-rate", `try again in ${seconds} s`, { retryAfterSeconds: seconds });
  return delays;
}
