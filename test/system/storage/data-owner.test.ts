// Root runs commands on the data of a service user.
import assert from "node:assert/strict";
import { chmodSync, chownSync, lstatSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { run } from "../../kit/real-clients.ts";
import { akasa } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

const user = 41_883;
delete process.env["AKASA_DURABILITY"];

/** Creates root's configuration file and the user's empty data directory, as the Debian package does. */
async function install(settings: object = {}): Promise<{ file: string; data: string }> {
  if (process.getuid?.() !== 0) throw new SkipTest("only root can change the owner of a file");
  const probe = run("setpriv", [`--reuid=${user}`, `--regid=${user}`, "--clear-groups", "test", "-r", akasaMain]);
  if ((await probe.finished).exitCode !== 0) throw new SkipTest("other users cannot read this checkout");
  const folder = temporaryFolder("owner");
  const [file, data] = [join(folder, "akasa.yaml"), join(folder, "data")];
  mkdirSync(data, { mode: 0o700 });
  chownSync(data, user, user);
  const listeners = { mqtt: { addr: "127.0.0.1:0" } };
  writeFileSync(file, JSON.stringify({ listeners, data_dir: data, managed_files: true, ...settings }));
  for (const path of [folder, file]) chmodSync(path, 0o755);
  return { file, data };
}

function ownersIn(folder: string): number[] {
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return [...new Set(names.map((name) => lstatSync(join(folder, name)).uid))];
}

async function startAndKill(file: string, ...options: string[]): Promise<string> {
  await using broker = akasa("start", "--config", file, ...options);
  await broker.line(/listening/);
  await broker.stop("SIGKILL");
  return (await broker.finished).errors;
}

scenario("a start and a repair as root leave only files of the data's owner", async () => {
  const { file, data } = await install({ shards: 2 });
  await startAndKill(file);
  assert.deepEqual(ownersIn(data), [user]);
  assert.equal((await akasa("repair", data).finished).exitCode, 0);
  assert.deepEqual(ownersIn(data), [user]);
});

scenario("a broker whose data root has created stays root, also on another user's volume", async () => {
  const { file, data } = await install();
  await startAndKill(file, "--as-root");
  assert.match(await startAndKill(file), /its data belongs to root/);
  assert.deepEqual(ownersIn(data), [0]);
});

scenario("check-config as root rejects a file until the owner of the data can read it", async () => {
  const rules = join(temporaryFolder("owner"), "access.acl");
  const { file } = await install({ acl: { file: rules } });
  chmodSync(dirname(rules), 0o755);
  writeFileSync(rules, "allow all #\n", { mode: 0o640 });
  const { exitCode, errors } = await akasa("check-config", file).finished;
  assert.equal(exitCode, 78);
  assert.match(errors, /access\.acl: cannot be read/);
  chownSync(rules, 0, user);
  assert.equal((await akasa("check-config", file).finished).exitCode, 0);
});

scenario("a start names the command that takes back root's files", async () => {
  const { file, data } = await install();
  mkdirSync(join(data, "store"), { mode: 0o700 });
  const { errors } = await akasa("start", "--config", file).finished;
  assert.ok(errors.includes(`sudo chown -R ${user} ${data}/`), errors);
});

scenario("a user file that root creates belongs to the owner of its folder", async () => {
  const { data } = await install();
  await akasa("users", "add", "ann", "--generate", "--path", join(data, "passwords")).finished;
  assert.deepEqual(ownersIn(data), [user]);
});
