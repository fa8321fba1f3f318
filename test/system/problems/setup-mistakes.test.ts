// The commands warn at once of mistakes that would leave access open.
import assert from "node:assert/strict";
import { CommandFolder } from "../kit/command-folder.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";
import { onLoopback } from "../listeners/acme-init.ts";
import { ProblemSite } from "./problem-site.ts";

async function warningsOf({ url, key }: ProblemSite, command: string): Promise<string> {
  using folder = new CommandFolder();
  const { exitCode, errors } = await folder.attempt(...command.split(" "), "--url", url, "--key", key);
  assert.equal(exitCode, 0, errors);
  return errors;
}

scenario("access add warns until a rule denies the other topics", async () => {
  await using site = new ProblemSite();
  await site.start({ managed_files: true });
  assert.match(await warningsOf(site, "access add allow all meters/%u/#"), /restricts nothing.*add deny all '#'/);
  assert.equal(await warningsOf(site, "access add deny all #"), "");
});

scenario("users update says that the old connections stay, and how to end them", async () => {
  await using site = new ProblemSite();
  await site.start({ managed_files: true, auth: { enable: true } });
  await warningsOf(site, "users add ann --generate");
  assert.match(
    await warningsOf(site, "users update ann --generate"),
    /^updated 1 user.*stay open.*clients --user ann/s,
  );
});

scenario(
  "after init, replacing a secret disconnects the client that uses it",
  async () => {
    using folder = new CommandFolder();
    await folder.akasa("init", ...onLoopback, "--mqtts-port", "0");
    await using broker = await folder.start(["--config", "akasa.yaml"], []);
    const password = await folder.akasa("users", "add", "ann", "--generate");
    await using device = await MqttJs.connected(broker, 5, { username: "ann", password });
    const closed = new Promise<void>((resolve) => void device.client.once("close", resolve));
    assert.doesNotMatch((await folder.attempt("users", "update", "ann", "--generate")).errors, /stay open/);
    await closed;
  },
  { within: 120_000 },
);
