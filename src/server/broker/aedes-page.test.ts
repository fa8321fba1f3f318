import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { AddressInfo, Server } from "node:net";
import { join } from "node:path";
import { it, type TestContext } from "node:test";
import { pathToFileURL } from "node:url";

import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { MqttJs } from "../../../test/kit/embedded-under-test.ts";
import type { EmbeddedBroker } from "../../mod.ts";

const root = join(import.meta.dirname, "../../..");
const page = readFileSync(join(root, "docs/reference/topics/aedes.md"), "utf8");

/** Runs an example of the page up to the place of the application, and returns its address. */
async function runExample(t: TestContext, index: number): Promise<{ host: string; port: number }> {
  const code = [...page.matchAll(/```ts\n(.*?)\/\/ Your application/gs)][index]?.[1] ?? assert.fail("no example");
  const file = join(temporaryFolder("aedes"), "example.mts");
  const library = `"${pathToFileURL(join(root, "src/mod.ts")).href}"`;
  writeFileSync(file, `${code.replaceAll('"akasa"', library)}export { broker, server };`);
  const { broker, server } = (await import(pathToFileURL(file).href)) as { broker: EmbeddedBroker; server: Server };
  t.after(() => broker.stop().then(() => server.close()));
  if (!server.listening) await once(server, "listening");
  return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
}

it("the first example of From aedes requires a login and closes admin/#", async (t) => {
  const address = await runExample(t, 0);
  await assert.rejects(MqttJs.connected(address, 4, { username: "ann" }), { code: 5 });
  await using ann = await MqttJs.connected(address, 5, { username: "ann", password: "secret" });
  await ann.client.subscribeAsync("a/#");
  await assert.rejects(ann.client.subscribeAsync("$share/g/admin/#"), /Not authorized/);
  await assert.rejects(ann.client.publishAsync("admin/a", "", { qos: 1 }), { code: 0x87 });
});

it("the cookie example of From aedes checks the origin, the cookie and the team", async (t) => {
  const address = await runExample(t, 1);
  const connect = (origin: string, cookie = "a=1; session=a-random-token"): Promise<MqttJs> =>
    MqttJs.connected(address, 5, { protocol: "ws", path: "/mqtt", wsOptions: { headers: { origin, cookie } } });
  await assert.rejects(connect("https://other.example"), { code: 0x87 });
  await assert.rejects(connect("https://app.example", "session=guess"), { code: 0x87 });
  await using ann = await connect("https://app.example");
  await ann.client.subscribeAsync("teams/red/#");
  await assert.rejects(ann.client.subscribeAsync("teams/+/a"), /Not authorized/);
});

it("From aedes names every option, handler and event in the types of aedes", () => {
  const types = readFileSync(join(root, "node_modules/aedes/types/instance.d.ts"), "utf8");
  const names = types.match(/(?<=^ {2})\w+(?=\?:)|(?<=(?:event:|\|) ')\w+/gm) ?? [];
  assert.ok(names.length > 30);
  assert.deepEqual(
    names.filter((name) => !page.includes(`\`${name}\``)),
    [],
  );
});
