import assert from "node:assert/strict";
import { createHash, pbkdf2Sync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { hashSync } from "bcryptjs";
import { formatEntry, hashPassword } from "../../../src/security/authentication/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

const within = { within: 300_000 };

scenario(
  "a fleet grows by generated secrets and imported passwords, and its devices keep their secrets",
  async () => {
    using folder = new UserFolder();
    await using broker = await folder.start();
    const add = ["users", "add", "m-", "--generate", "--count"];
    const rowsOf = (csv: string): string[][] =>
      csv
        .split("\n")
        .slice(1)
        .map((row) => row.split(","));
    const first = rowsOf(await folder.akasa(...add, "8"));
    assert.match((await folder.spawn([...add, "9"]).finished).errors, /--skip-existing/);
    const more = rowsOf(await folder.akasa(...add, "10", "--skip-existing"));
    assert.deepEqual(
      more.map(([name]) => name),
      ["m-9", "m-10"],
    );
    writeFileSync(join(folder.path, "old.csv"), '\uFEFFUsername;Password\r\nm-1;other\r\nold;" P@$$;""ü"\r\n');
    assert.equal(await folder.akasa("users", "import", "old.csv", "--skip-existing"), "imported 1 user");
    for (const [username = "", password = ""] of [...first, ...more, ["old", ' P@$$;"ü']]) {
      await using _device = await MqttJs.connected(broker, 4, { username, password: password.slice(0, 30) });
      await assert.rejects(MqttJs.connected(broker, 4, { username, password: "other" }));
    }
  },
  within,
);

scenario(
  "an imported hash accepts its password, and is not a password itself",
  async () => {
    using folder = new UserFolder();
    await using broker = await folder.start();
    const salt = Buffer.from("twelve bytes");
    const derived = (bytes: number): string => pbkdf2Sync("secret", salt, 101, bytes, "sha512").toString("base64");
    const hashes = Object.entries({
      bcrypt: hashSync("secret", 4),
      mosquitto1: `$6$${salt.toString("base64")}$${createHash("sha512").update("secret").update(salt).digest("base64")}`,
      mosquitto2: `$7$101$${salt.toString("base64")}$${derived(64)}`,
      goAuth: `PBKDF2$sha512$101$${salt.toString("base64")}$${derived(20)}`,
      akasa: formatEntry(hashPassword(Buffer.from("secret"), { kind: "digest", digest: "sha256" })),
    });
    const rows = hashes.map(([name, hash]) => `${name},"${hash}",acme\n`);
    writeFileSync(join(folder.path, "old.csv"), `user_name,password,tenant\n${rows.join("")}plain,secret,(none)\n`);
    assert.equal(await folder.akasa("users", "import", "old.csv"), "imported 6 users");
    for (const [username, hash] of [...hashes, ["plain", "other"] as const]) {
      await assert.rejects(MqttJs.connected(broker, 4, { username, password: hash }));
      await using _device = await MqttJs.connected(broker, 4, { username, password: "secret" });
    }
  },
  within,
);

scenario(
  "a hidden access rule is reported with the command that puts it into effect",
  async () => {
    using folder = new UserFolder();
    writeFileSync(join(folder.path, "rules"), "allow all meters/%c/#\ndeny all #\n");
    writeFileSync(join(folder.path, "akasa.yaml"), "acl: { file: rules }\nmanaged_files: true\n");
    await using broker = await folder.start(["--config", "akasa.yaml"]);
    const { errors } = await folder.spawn(["access", "add", "deny", "publish", "meters/a/#", "client=a"]).finished;
    assert.match(errors, /line 3 .* is hidden by line 1 \(allow all meters\/%c\/#\)/);
    assert.match(await folder.akasa("check-config", "akasa.yaml"), /line 3 .* by line 1 .* move it above line 1/);
    const moved = await folder.spawn(/run: akasa (.*)/.exec(errors)?.[1]?.split(" ") ?? []).finished;
    assert.deepEqual([moved.exitCode, moved.errors], [0, ""]);
    await using denied = await MqttJs.connected(broker, 5, { clientId: "a" });
    await assert.rejects(denied.client.publishAsync("meters/a/power", "1", { qos: 1 }), /Not authorized/);
    await using bystander = await MqttJs.connected(broker, 5, { clientId: "b" });
    await bystander.client.publishAsync("meters/b/power", "1", { qos: 1 });
  },
  within,
);
