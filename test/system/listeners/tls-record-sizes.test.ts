// How output is divided into TLS records, on each TLS implementation. test/clients has the clients that depend on it.
import assert from "node:assert/strict";
import { after } from "node:test";
import { paho, RawClient, TestAuthority } from "../../kit/mod.ts";
import { portOf } from "../kit/listener-port.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

const authority = new TestAuthority();
after(() => authority[Symbol.dispose]());
const { certFile, keyFile } = authority.server();

/** Reads as Home Assistant does: one packet each time the socket is readable. Prints the largest record so far. */
const reader = `
import select, ssl, sys, paho.mqtt.client as mqtt
largest = 0
class Socket(ssl.SSLSocket):
    def recv(self, size):
        global largest
        data = super().recv(size)
        largest = max(largest, len(data) + self.pending())
        return data
context = ssl.create_default_context(cafile=sys.argv[1])
context.sslsocket_class = Socket
client = mqtt.Client(transport=sys.argv[3])
client.tls_set_context(context)
client.on_connect = lambda *_: client.subscribe("t/#")
client.on_subscribe = lambda *_: print("subscribed")
client.on_message = lambda _, __, message: print(message.topic, largest)
client.connect("localhost", int(sys.argv[2]), 3600)
while select.select([client.socket()], [], [], 30)[0]:
    client.loop_read()
    client.loop_write()
`;

for (const transport of ["auto", "node"] as const) {
  for (const kind of ["mqtts", "wss"] as const) {
    for (const batch of [undefined, 4096]) {
      const limit = batch ?? 512;
      const name = `a client that reads one packet per event gets whole bursts, in records of up to ${limit} bytes`;
      scenario(`${kind}, transport ${transport}: ${name}`, async () => {
        const addr = "127.0.0.1:0";
        const tls = { addr, cert_file: certFile, key_file: keyFile, ...(batch && { tls_batch_bytes: batch }) };
        await using broker = await startRunningBroker({ transport, listeners: { mqtt: { addr }, [kind]: tls } });
        const carrier = kind === "wss" ? "websockets" : "tcp";
        await using client = await paho(reader, [authority.caFile, `${portOf(broker, kind)}`, carrier]);
        await client.line(/subscribed/);
        const publisher = await RawClient.connected(broker, 4);
        const burst = async (topic: string, sizes: readonly number[]): Promise<number> => {
          for (const [index, size] of sizes.entries()) publisher.publish(`t/${topic}/${index + 1}`, "x".repeat(size));
          return Number((await client.line(new RegExp(`^t/${topic}/${sizes.length} `))).split(" ")[1]);
        };
        await burst("short", [1, 1, 1]);
        const largest = await burst(
          "long",
          Array.from({ length: 600 }, () => 100),
        );
        assert.ok(largest > limit / 2 && largest <= limit, `the largest record has ${largest} bytes`);
        await burst("large-last", [1, 1, 5000]);
        await burst("large-first", [300_000, 1, 1]);
      });
    }
  }
}
