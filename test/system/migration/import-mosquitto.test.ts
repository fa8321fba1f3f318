import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import {
  freePort,
  freePorts,
  mosquittoPasswd,
  mosquittoPub,
  packets,
  RawClient,
  run,
  startMosquitto,
  type Target,
  temporaryFolder,
} from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { persistent } from "../kit/persistent.ts";
import { scenario } from "../kit/scenario.ts";

scenario("clients of a mosquitto that is replaced notice nothing but the reconnect", async () => {
  const folder = temporaryFolder("import-mosquitto");
  const settings = ["user root", "persistence true", `persistence_location ${folder}/`];
  const mosquitto = await startMosquitto(settings);
  const conf = join(folder, "mosquitto.conf");
  const listener = `listener ${mosquitto.port} 127.0.0.1\nallow_anonymous true\n`;
  writeFileSync(conf, `${listener}${settings.join("\n")}\nmax_queued_messages 500\n`);
  const clients: RawClient[] = [];
  const target: Target = { host: "127.0.0.1", port: mosquitto.port, adopt: (client) => void clients.push(client) };

  const panel = await RawClient.connected(target, 4, persistent(4, "panel"));
  await panel.subscribe("news/#", { qos: 2 });
  const publisher = await RawClient.connected(target, 5, persistent(5, "publisher"));
  await publisher.subscribe("none", { qos: 1 });
  publisher.publish("news/a", "unacknowledged", { qos: 1 });
  const { packetId } = await panel.next("publish");
  panel.close();
  await publisher.publishAcked("news/b", "waiting", { qos: 2 });
  await publisher.publishAcked("kept", "retained", { qos: 1, retain: true });
  // Not released: it has not been published when mosquitto stops.
  publisher.send(packets.publish({ version: 5, topic: "news/c", payload: "unreleased", qos: 2, packetId: 77 }));
  await publisher.take("pubrec", { packetId: 77 });
  publisher.close();
  const early = await akasa("import-mosquitto", mosquitto.file, "--output", join(folder, "early.yaml")).finished;
  assert.match(early.errors, /mosquitto is running \(process \d+\) and writes its database when it stops/);
  await mosquitto.stop();

  const [config, data] = [join(folder, "akasa.yaml"), join(folder, "data")];
  const taken = await akasa("import-mosquitto", conf, "--output", config, "--data-dir", data).finished;
  assert.equal(taken.exitCode, 0, taken.errors);
  assert.match(taken.output, /2 sessions, 2 subscriptions, 2 queued and 1 retained messages/);

  // The runner of the tests asks for brokers that keep everything in memory.
  const words = ["AKASA_DURABILITY=local", process.execPath, akasaMain, "start", "--config", config];
  await using broker = run("/usr/bin/env", words);
  await broker.line(/listening/);
  const back = await RawClient.open(target, 4);
  assert.equal((await back.connect(persistent(4, "panel"))).sessionPresent, true);
  const again = await back.next("publish");
  assert.deepEqual([again.packetId, again.dup, again.payload.toString()], [packetId, true, "unacknowledged"]);
  await back.acknowledge(again);
  const others = [await back.receive(), await back.receive()].map(({ payload }) => payload.toString());
  assert.deepEqual(others.toSorted(), ["unreleased", "waiting"]);
  await back.subscribe("kept");
  assert.equal((await back.receive()).payload.toString(), "retained");
  for (const client of clients) client.close();
});

scenario("a bridge of a mosquitto that is replaced keeps carrying messages both ways", async () => {
  const other = await startMosquitto();
  const folder = temporaryFolder("import-bridge");
  const [conf, config] = [join(folder, "mosquitto.conf"), join(folder, "akasa.yaml")];
  const bridge = `connection up\naddress 127.0.0.1:${other.port}\ntopic # both 1 here/ there/\n`;
  writeFileSync(conf, `listener ${await freePort()} 127.0.0.1\nallow_anonymous true\n${bridge}`);
  const taken = await akasa("import-mosquitto", conf, "--output", config).finished;
  assert.equal(taken.exitCode, 0, taken.errors);

  const broker = akasa("start", "--config", config);
  const port = Number(/127\.0\.0\.1:(\d+)/.exec(await broker.line(/listening/))?.[1]);
  await broker.line(/flow source connected/);
  const clients: RawClient[] = [];
  const adopt = (client: RawClient): void => void clients.push(client);
  const here = await RawClient.connected({ host: "127.0.0.1", port, adopt }, 5);
  const there = await RawClient.connected({ host: "127.0.0.1", port: other.port, adopt }, 5);
  await here.subscribe("here/down", { qos: 1 });
  await there.subscribe("there/up", { qos: 1 });
  await here.publishAcked("here/up", "to the other", { qos: 1 });
  assert.equal(String((await there.receive()).payload), "to the other");
  await there.publishAcked("there/down", "from the other", { qos: 1 });
  assert.equal(String((await here.receive()).payload), "from the other");
  for (const client of clients) client.close();
  await broker.stop();
  await other.stop();
});

scenario("each listener of a replaced mosquitto admits the clients that it admitted before", async () => {
  const folder = temporaryFolder("import-access");
  const [conf, config, users] = ["mosquitto.conf", "akasa.yaml", "passwd"].map((name) => join(folder, name));
  assert.ok(conf !== undefined && config !== undefined && users !== undefined);
  await mosquittoPasswd(["-c", "-b", users, "ann", "secret"]).finished;
  const [open, closed, both] = await freePorts(3);
  const lines = [
    "per_listener_settings true\nuser root",
    `listener ${open} 127.0.0.1\nallow_anonymous true`,
    `listener ${closed} 127.0.0.1\npassword_file ${users}`,
    `listener ${both} 127.0.0.1\npassword_file ${users}\nallow_anonymous true`,
  ];
  writeFileSync(conf, `${lines.join("\n")}\n`);

  const logins = ["", "-u ann -P secret", "-u ann -P wrong", "-u lamp -P any"];
  const admitted = async (): Promise<string[]> => {
    const found = [];
    for (const login of [open, closed, both].flatMap((port) => logins.map((one) => `-p ${port} ${one}`.trim()))) {
      const { exitCode } = await mosquittoPub(["-t", "a", "-m", "x", ...login.split(" ")]).finished;
      found.push(`${login}: ${exitCode === 0}`);
    }
    return found;
  };
  const mosquitto = run("/usr/sbin/mosquitto", ["-c", conf]);
  await mosquitto.line(/running/);
  const before = await admitted();
  await mosquitto.stop();
  assert.equal(before.filter((line) => line.endsWith("true")).length, 7, before.join("\n"));

  const taken = await akasa("import-mosquitto", conf, "--output", config).finished;
  assert.equal(taken.exitCode, 0, taken.errors);
  await using broker = akasa("start", "--config", config);
  await broker.line(new RegExp(`listening.*:${both}`));
  assert.deepEqual(await admitted(), before);
});

scenario("the configuration of a mosquitto can go to a folder that is not there yet", async () => {
  const folder = temporaryFolder("import-folder");
  const conf = join(folder, "mosquitto.conf");
  writeFileSync(conf, "allow_anonymous true\n");
  const taken = await akasa("import-mosquitto", conf, "--output", join(folder, "etc/akasa/akasa.yaml")).finished;
  assert.equal(taken.exitCode, 0, taken.errors);
});

scenario("users of the plugin for dynamic security log in as before", async () => {
  const folder = temporaryFolder("import-users");
  const [conf, config, users] = ["mosquitto.conf", "new/akasa.yaml", "users.json"].map((name) => join(folder, name));
  assert.ok(conf !== undefined && config !== undefined && users !== undefined);
  const port = await freePort();
  const control = async (...words: readonly string[]): Promise<void> => {
    const { exitCode, errors } = await run("/usr/bin/mosquitto_ctrl", words).finished;
    assert.equal(exitCode, 0, errors);
  };
  await control("dynsec", "init", users, "admin", "secret");
  const plugin = "/usr/lib/x86_64-linux-gnu/mosquitto_dynamic_security.so";
  writeFileSync(conf, `user root\nlistener ${port} 127.0.0.1\nplugin ${plugin}\nplugin_opt_config_file ${users}\n`);
  const mosquitto = run("/usr/sbin/mosquitto", ["-c", conf]);
  await mosquitto.line(/running/);
  const login = ["-h", "127.0.0.1", "-p", String(port), "-u", "admin", "-P", "secret", "dynsec"];
  for (const name of ["ann", "pump", "eve"]) await control(...login, "createClient", name, "-p", "secret");
  await control(...login, "setClientId", "pump", "pump-7");
  await control(...login, "disableClient", "eve");
  const admitted = async (): Promise<string[]> => {
    const found = [];
    for (const who of [
      "ann -P secret",
      "ann -P wrong",
      "pump -P secret",
      "pump -P secret -i pump-7",
      "eve -P secret",
    ]) {
      const words = `-p ${port} -t a -m x -u ${who}`.split(" ");
      found.push(`${who}: ${(await mosquittoPub(words).finished).exitCode === 0}`);
    }
    return found;
  };
  const before = await admitted();
  await mosquitto.stop();
  assert.equal(before.filter((line) => line.endsWith("true")).length, 2, before.join("\n"));

  const taken = await akasa("import-mosquitto", conf, "--output", config).finished;
  assert.equal(taken.exitCode, 0, taken.errors);
  await using broker = akasa("start", "--config", config);
  await broker.line(new RegExp(`listening.*:${port}`));
  assert.deepEqual(await admitted(), before);
});

scenario("the names of roles are no settings in the new configuration, whatever is in them", async () => {
  const folder = temporaryFolder("import-roles");
  const [conf, config, users] = ["mosquitto.conf", "new/akasa.yaml", "users.json"].map((name) => join(folder, name));
  assert.ok(conf !== undefined && config !== undefined && users !== undefined);
  const roles = [{ rolename: "one\nlog_level: error\n#", allowwildcardsubs: false }];
  writeFileSync(users, JSON.stringify({ roles, clients: [{ username: "ann", roles }] }));
  writeFileSync(conf, `listener 1883\nplugin mosquitto_dynamic_security.so\nplugin_opt_config_file ${users}\n`);
  const taken = await akasa("import-mosquitto", conf, "--output", config, "--no-data").finished;
  assert.equal(taken.exitCode, 78, taken.errors);
  assert.doesNotMatch(readFileSync(config, "utf8"), /^log_level/m);
  assert.match(taken.output, /role one\\u000alog_level/);
});
