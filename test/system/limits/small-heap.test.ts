import assert from "node:assert/strict";
import { packets, prop, RawClient } from "../../kit/mod.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

/** Their objects take more memory than the process may use for such. */
const messages = 150_000;
const batch = 10_000;

scenario("a flood of tiny messages does not crash a process with little memory: it refuses the excess", async () => {
  const little = ["env", "NODE_OPTIONS=--max-old-space-size=96"];
  await using akasa = await startAkasaProcess("durability: memory\nshards: 1\n", little);
  // Its connection ends with the process.
  const client = await RawClient.connected({ host: akasa.host, port: akasa.port, adopt: () => {} }, 5);
  for (let first = 0; first < messages; first += batch) {
    const flood = Array.from({ length: batch }, (_, index) =>
      packets.publish({ version: 5, topic: `t/${first + index}`, payload: "x", retain: true }),
    );
    client.send(Buffer.concat(flood));
    await client.ping();
  }
  assert.equal((await client.publishAcked("one/more", "x", { qos: 1, retain: true })).reasonCode, 0x97);
});

scenario(
  "a flood of clients that abandon their sessions is refused before a process with little memory runs out",
  async () => {
    const little = ["env", "NODE_OPTIONS=--max-old-space-size=44 --max-semi-space-size=1"];
    await using akasa = await startAkasaProcess("durability: memory\nshards: 1\n", little, 240_000);
    const broker = { host: akasa.host, port: akasa.port, adopt: () => {} };
    let reasonCode: number | "closed" = 0;
    let sessions = 0;
    for (; reasonCode === 0 && sessions < 10_000; sessions++) {
      const client = await RawClient.open(broker, 5);
      reasonCode = await client.tryConnect({
        clientId: `c${sessions}`.padEnd(1000, "-"),
        properties: [[prop.sessionExpiryInterval, 3600]],
      });
      client.close();
    }
    assert.equal(reasonCode, "closed", `${sessions} sessions`);
    const { output, errors } = await akasa.stop();
    assert.match(output + errors, /client refused[^]*stopped/);
  },
  { within: 240_000 },
);
