// A sink that appends the output of a flow to a Redis stream.
//
//     flows/connections/cache.yaml    redis: { host: 127.0.0.1, password: "${env:REDIS_PASSWORD}" }
//     flows/readings.yaml             { from: ["plant/#"], to: { connection: cache, key: readings } }
//
// Delivery is at least once: a repeated entry has the same `id` field. Redis keeps acknowledged entries through a power
// failure only with `appendonly yes` and `appendfsync always`.
import { createClient } from "@redis/client";
import { definePlugin, defineSink, SetupError } from "akasa";

/** Throws a SetupError if only an operator can fix the cause. The flow retries other errors with backoff. */
function rethrow(error) {
  const cause = error.replies?.find((reply) => reply instanceof Error) ?? error;
  const code = /^(?:WRONGPASS|NOAUTH|NOPERM|WRONGTYPE)\b/.exec(cause.message)?.[0];
  throw code === undefined ? cause : new SetupError(`Redis responded with ${code}`);
}

async function connect({ connection: { host, port, password }, signal }) {
  // The flow reconnects and retries, so the client must not.
  const client = createClient({ socket: { host, port, reconnectStrategy: false }, password: password || undefined });
  // The pending command rejects with the same error.
  client.on("error", () => {});
  const close = () => {
    if (client.isOpen) client.destroy();
  };
  signal.addEventListener("abort", close);
  try {
    await client.connect();
    await client.ping();
  } catch (error) {
    close();
    rethrow(error);
  } finally {
    signal.removeEventListener("abort", close);
  }
  return { client, close };
}

function fieldOf(value) {
  if (value instanceof Uint8Array) return Buffer.from(value);
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}

const redis = defineSink({
  connectionKeys: {
    host: { type: "string", default: "127.0.0.1", description: "Host name or IP address." },
    port: { type: "integer", minimum: 1, maximum: 65_535, default: 6379, description: "TCP port." },
    password: { type: "string", default: "", secret: true, description: "The password, if Redis requires one." },
  },
  targetKeys: {
    key: { type: "string", description: "The key of the stream." },
    value: { type: "string", default: "raw", description: "An expression for the `payload` field of an entry." },
    max_bytes: { type: "integer", minimum: 1, default: 1_048_576, description: "Larger values become dead letters." },
  },
  expressions: ({ value }) => ({ topic: "topic", value }),

  async open(settings) {
    const { key, max_bytes: bytesMax } = settings.target;
    const { client, close } = await connect(settings);
    return {
      async write(rows) {
        const refusals = [];
        // A transaction stores all entries or none, so a retry keeps their order.
        const transaction = client.multi();
        for (const row of rows) {
          const payload = fieldOf(row.values.value);
          if (Buffer.byteLength(payload) > bytesMax) refusals.push({ row, reason: "the value exceeds max_bytes" });
          else transaction.xAdd(key, "*", { id: String(row.id), topic: row.values.topic, payload });
        }
        await transaction.exec().catch(rethrow);
        return refusals;
      },
      close,
    };
  },

  async test(settings) {
    (await connect(settings)).close();
  },
});

export const plugin = definePlugin({ name: "redis-streams", sinks: { redis } });
