import assert from "node:assert/strict";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { makeApiKey } from "../../src/admin/http/mod.ts";
import { akasaMain } from "../kit/akasa-main.ts";
import { ClusterMachines, loopbackMachines } from "../kit/cluster-machines.ts";
import { freePorts, run, temporaryFolder } from "../kit/mod.ts";
import { eventually } from "./cluster-processes.ts";
import { MqttJs } from "./mqttjs-client.ts";
import { passwordLine } from "./password-file.ts";
import { scenario } from "./scenario.ts";

const admin = makeApiKey("admin", "admin");
const files = {
  "access.acl": "deny subscribe secret\nallow all #\n",
  passwords: `${passwordLine("ann", "pw", "sha256")}\n`,
  "api-keys": `${admin.line}\n`,
  "rules/limit.yaml": "filter: limited\nrefuse_unless: payload < 100\n",
  "flows/copy.yaml": `from: [in]\nto: { topic: "'out'" }\n`,
};

scenario(
  "a replaced node accepts neither clients nor changes until it has the cluster's files",
  async () => {
    const [site, http, folder] = [await loopbackMachines(2), await freePorts(2), temporaryFolder("cluster")];
    const managed = (node: number, name = ""): string => join(folder, `${node}`, "data/managed", name);
    for (const node of [0, 1]) {
      for (const [name, content] of Object.entries(files)) {
        mkdirSync(dirname(managed(node, name)), { recursive: true });
        writeFileSync(managed(node, name), content);
      }
    }
    await using machines = await ClusterMachines.start(site, {
      folder,
      logs: join(folder, "logs"),
      leaseSeconds: 30,
      startSeconds: 240,
      settings: { managed_files: true, shards: 1, auth: { enable: true } },
      settingsOf: (node) => ({
        listeners: { mqtt: { addr: site.machines[node]?.mqtt ?? "" }, http: { addr: `127.0.0.1:${http[node]}` } },
      }),
    });
    const ann = { username: "ann", password: "pw" };
    const connect = (node: number, options: object = ann) => MqttJs.connected(machines.endpointOf(node), 5, options);
    const putUser = async (node: number, name: string): Promise<number> => {
      const headers = { authorization: `Bearer ${admin.key}`, "content-type": "application/json" };
      const request = { method: "PUT", headers, body: JSON.stringify({ password: "pw" }) };
      return (await fetch(`http://127.0.0.1:${http[node]}/api/v1/users/${name}`, request)).status;
    };
    const lacks = (what: RegExp): Promise<void> =>
      eventually(async () => {
        const response = await fetch(`http://127.0.0.1:${http[1]}/health`);
        assert.match(await response.text(), what);
        assert.equal(response.status, 503);
      });
    await using bystander = await eventually(() => connect(0));
    await bystander.client.subscribeAsync("news", { qos: 1 });
    await eventually(async () => assert.equal(await putUser(0, "bob"), 204));

    await machines.end(1, "node");
    rmSync(machines.dataOf(1), { recursive: true });
    machines.run(1, "node");
    await lacks(/content of users\S+, access, api-keys, rules-dir\/limit, flows\/copy; copy the files from 127/);
    await assert.rejects(connect(1), /ECONNREFUSED|closed before a CONNACK/);
    const words = ["access", "add", "allow", "subscribe", "#", "--data-dir", machines.dataOf(1)];
    const edit = await run(process.execPath, [akasaMain, ...words]).finished;
    assert.notEqual(edit.exitCode, 0);
    assert.match(edit.errors, /lack the cluster's content/);
    assert.equal(readFileSync(managed(0, "access.acl"), "utf8"), files["access.acl"]);

    // Neither a restart nor a part of the files lets the node in.
    await machines.end(1, "node");
    for (const name of ["passwords", "api-keys", "access.acl"]) cpSync(managed(0, name), managed(1, name));
    machines.run(1, "node");
    await lacks(/content of rules-dir\/limit, flows\/copy;/);
    assert.equal(await putUser(1, "eve"), 503);

    for (const name of ["rules/limit.yaml", "flows/copy.yaml"]) cpSync(managed(0, name), managed(1, name));
    await using bob = await eventually(() => connect(1, { ...ann, username: "bob" }));
    await assert.rejects(bob.client.subscribeAsync("secret"), /Not authorized/i);
    await assert.rejects(bob.client.publishAsync("limited", "150", { qos: 1 }));
    await bob.client.publishAsync("news", "back", { qos: 1 });
    assert.equal((await bystander.next()).text, "back");
  },
  { within: 600_000 },
);
