import type { FastifyInstance } from "fastify";
import { Type } from "typebox";
import type { Broker } from "../../../server/broker/mod.ts";
import type { DeviceRequest } from "../../../server/plugins/mod.ts";
import { tenantOfRequest } from "../auth/tenant-scope.ts";
import { Problem } from "../problem.ts";
import { shownPayload } from "../schemas/message-schema.ts";
import { oneOf } from "../schemas/schema-types.ts";
import { type ApiMessage, messageOf } from "./message-routes.ts";
import { chargeTenant } from "./tenant-rate.ts";

const bodyBytesMax = 1024 * 1024;

const text = (description: string): Type.TOptional<Type.TString> =>
  Type.Optional(Type.String({ minLength: 1, maxLength: 65_535, description }));
const encodings = Type.Optional(oneOf(["text", "base64"], { description: "Encoding of the payload. Default: text." }));

const body = Type.Object(
  {
    topic: Type.String({ minLength: 1, maxLength: 65_535 }),
    payload: Type.Optional(Type.String({ description: "Default: empty." })),
    encoding: encodings,
    clientId: text("Sends the command only to this client, and accepts only its reply."),
    waitFor: Type.Optional(oneOf(["reply", "ack"], { description: "ack: the PUBACK of clientId. Default: reply." })),
    replyTopic: text("Required for MQTT 3.1.1 devices. Default: a topic under akasa/replies/."),
    correlationField: text("A top-level JSON field of the payload that the device copies into its reply."),
    timeoutSeconds: Type.Optional(Type.Integer({ minimum: 1, maximum: 60, description: "Default: 10." })),
    atMostOnce: Type.Optional(
      Type.Boolean({ description: "Sends the command with QoS 0, so that it is never sent again after a reconnect." }),
    ),
    expirySeconds: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 0xffff_ffff,
        description: "Keeps the unsent command for this long, also for an offline device. Default: until the timeout.",
      }),
    ),
  },
  { additionalProperties: false },
);

const result = Type.Object({
  outcome: oneOf(["replied", "acknowledged", "sent", "noSubscriber", "offline", "denied", "timedOut", "refused"], {
    description: "sent: the subscription has QoS 0. refused: a limit, a rule or the client rejected the command.",
  }),
  clientId: Type.Optional(Type.String({ description: "The client that replied." })),
  payload: Type.Optional(Type.String({ description: "The reply." })),
  encoding: encodings,
});

type Body = Omit<DeviceRequest, "payload" | "tenant" | "signal"> & Pick<ApiMessage, "payload" | "encoding">;

/** Registers the /requests route. */
export function addRequestRoute(api: FastifyInstance, broker: Broker): void {
  api.post<{ Body: Body }>(
    "/requests",
    {
      config: { role: "operator", tenants: "scoped" },
      bodyLimit: bodyBytesMax,
      onRequest: async ({ raw }) => api.connectionLimit.exempt(raw.socket),
      schema: { summary: "Send a command to a device and wait for its reply", body, response: { 200: result } },
    },
    async (request, reply) => {
      const { payload = "", encoding = "text", ...options } = request.body;
      const message = messageOf({ topic: options.topic, payload, encoding }, (field) => `body.${field}`);
      const left = new AbortController();
      reply.raw.once("close", () => {
        if (!reply.sent) left.abort(new Problem("bad-request", "the caller has closed the connection"));
      });
      await chargeTenant(broker, request, [message]);
      const tenant = tenantOfRequest(request) ?? null;
      const response = await broker.request({
        ...options,
        payload: message.payload ?? "",
        tenant,
        signal: left.signal,
      });
      if (response.outcome === "busy")
        throw new Problem("busy", "too many device calls are waiting", { retryAfterSeconds: 1 });
      return response.outcome === "replied"
        ? { ...response, ...shownPayload(response.payload, response.payload.length) }
        : response;
    },
  );
}
