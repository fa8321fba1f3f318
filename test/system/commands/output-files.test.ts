// Commands write files themselves, and print JSON in ASCII, so that no shell can garble a name.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { CommandFolder } from "../kit/command-folder.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";

scenario("names outside ASCII survive the files and the JSON that commands write", async () => {
  using folder = new CommandFolder();
  const read = (name: string): string => readFileSync(join(folder.path, name), "utf8");
  {
    await using broker = await folder.start();
    await folder.akasa("access", "add", "deny", "all", "kühlung/ventil");
    assert.equal(await folder.akasa("access", "show", "--output", "new.acl"), "");
    await folder.akasa("access", "upload", "new.acl");
    await using device = await MqttJs.connected(broker, 5);
    await assert.rejects(device.client.publishAsync("kühlung/ventil", "1", { qos: 1 }), { code: 0x87 });
    await device.client.publishAsync("tür", "1", { qos: 1, retain: true });
    assert.match(await folder.akasa("access", "--json"), /k\\u00fchlung/);

    const generate = ["users", "add", "--generate", "--csv", "--output", "secrets.csv"];
    await folder.akasa(...generate, "jörg");
    assert.notEqual((await folder.attempt(...generate, "ann")).exitCode, 0);
    assert.match(read("secrets.csv"), /jörg/);
    assert.doesNotMatch(await folder.akasa("users"), /ann/);
  }
  await folder.akasa("export", "akasa-data", "--output", "akasa.ndjson");
  assert.match(read("akasa.ndjson"), /t\\u00fcr/);
});

scenario("an export of a mistyped data directory keeps the earlier export", async () => {
  using folder = new CommandFolder();
  const file = join(folder.path, "akasa.ndjson");
  writeFileSync(file, "earlier\n");
  assert.notEqual((await folder.attempt("export", "akasa-dta", "--output", "akasa.ndjson")).exitCode, 0);
  assert.equal(readFileSync(file, "utf8"), "earlier\n");
});
