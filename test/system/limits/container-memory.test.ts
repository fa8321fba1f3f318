// The limit of a container is injected where Node.js reports it; no cgroup is created.
import assert from "node:assert/strict";
import { packets, prop, RawClient } from "../../kit/mod.ts";
import { type AkasaProcess, startAkasaProcess } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

const payload = "x".repeat(100_000);

function withLimit(mebibytes: number): readonly string[] {
  const module = `data:text/javascript,process.constrainedMemory=()=>${mebibytes * 1024 * 1024}`;
  return ["env", "AKASA_DURABILITY=local", `NODE_OPTIONS=--import=${module}`];
}

function open({ host, port }: AkasaProcess): Promise<RawClient> {
  return RawClient.open({ host, port, adopt: () => {} }, 5);
}

/** Connects a client. Returns null if the broker closes the connection because it is overloaded. */
async function tryConnect(akasa: AkasaProcess, clientId: string): Promise<RawClient | null> {
  try {
    const client = await open(akasa);
    assert.equal((await client.connect({ clientId })).reasonCode, 0);
    return client;
  } catch {
    // Callers assert on the outcome.
    return null;
  }
}

async function retainAll(client: RawClient, count: number, content: string): Promise<void> {
  for (let index = 0; index < count; index++) {
    client.send(packets.publish({ version: 5, topic: `s/${index}`, payload: content, retain: true }));
  }
  await client.ping();
}

scenario("a memory limit that is too small is reported at start", async () => {
  await using akasa = await startAkasaProcess("shards: 1\n", withLimit(128));
  assert.match(await akasa.line(/too small to run safely/), /limitMiB\W+128.*requiredMiB\W+192/);
});

scenario("in a small container retained messages are refused before new clients are", async () => {
  await using akasa = await startAkasaProcess("shards: 1\n", withLimit(256));
  const offline = await open(akasa);
  await offline.connect({ clientId: "offline", properties: [[prop.sessionExpiryInterval, 3600]] });
  await offline.subscribe("s/#", { qos: 1 });
  offline.close();
  const publisher = (await tryConnect(akasa, "publisher")) ?? assert.fail("the first client is refused");
  await retainAll(publisher, 1000, payload);
  assert.equal((await publisher.publishAcked("s/more", payload, { qos: 1, retain: true })).reasonCode, 0x97);
  assert.notEqual(await tryConnect(akasa, "later"), null);
});

scenario("clients are accepted again after the data that exceeded max_memory_bytes is deleted", async () => {
  const limits = "max_memory_bytes: 200000000\nmax_retained_bytes: 1000000000\n";
  await using akasa = await startAkasaProcess(`shards: 1\ndurability: memory\n${limits}`);
  const publisher = (await tryConnect(akasa, "publisher")) ?? assert.fail("the first client is refused");
  await retainAll(publisher, 2000, payload);
  // The broker reads its memory at most once per tick, so both changes take a moment to show.
  const untilAccepted = async (expected: boolean): Promise<void> => {
    for (let attempt = 0; attempt < 5000; attempt++) {
      const client = await tryConnect(akasa, "probe");
      client?.close();
      if ((client !== null) === expected) return;
    }
    assert.fail(expected ? "clients are still refused" : "clients are still accepted");
  };
  await untilAccepted(false);
  await retainAll(publisher, 2000, "");
  await untilAccepted(true);
});

scenario("in a small container the limit on delayed messages is lower", async () => {
  await using akasa = await startAkasaProcess('shards: 1\nhooks: ["akasa:delayed-publish"]\n', withLimit(192));
  const publisher = (await tryConnect(akasa, "publisher")) ?? assert.fail("the first client is refused");
  let accepted = 0;
  while ((await publisher.publishAcked(`$delayed/3600/d/${accepted}`, payload)).reasonCode < 0x80) accepted++;
  assert.ok(accepted > 50 && accepted * payload.length <= 6 * 1024 * 1024, `${accepted} messages`);
});
