import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { packets, RawClient, run, temporaryFolder } from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

for (const shards of [1, 2]) {
  const by = shards === 1 ? "" : ` with ${shards} shards`;
  scenario(
    `SIGHUP applies listeners, limits and the log level while connections stay${by}, and names the rest`,
    async () => {
      const file = join(temporaryFolder("reload"), "akasa.yaml");
      const write = (listeners: string, more: string): void => {
        writeFileSync(file, `listeners:\n${listeners}durability: memory\nshards: ${shards}\n${more}`);
      };
      const clients: RawClient[] = [];
      const connect = (line: string): Promise<RawClient> => {
        const port = Number(/127\.0\.0\.1:(\d+)/.exec(line)?.[1]);
        return RawClient.connected({ host: "127.0.0.1", port, adopt: (client) => void clients.push(client) }, 5);
      };
      write("  mqtt: { addr: '127.0.0.1:0', name: old }\n", "max_allowed_qos: 2\n");
      await using broker = run(process.execPath, [akasaMain, "start", "--config", file]);
      const before = await connect(await broker.line(/listening listener=old/));

      write("  mqtt: { addr: '127.0.0.1:0', name: new }\n", "max_allowed_qos: 1\nlog_level: debug\nnode_id: other\n");
      broker.signal("SIGHUP");
      assert.match(await broker.line(/require a restart/), /keys=node_id$/);
      await broker.line(/listener closed listener=old/);
      await broker.line(/reloaded signal=SIGHUP/);
      const after = await connect(await broker.line(/listening listener=new/));
      await broker.line(/DEBUG/);
      // Who is connected keeps what it was told.
      assert.equal((await before.subscribe("a", { qos: 2 })).reasonCodes[0], 2);
      assert.equal((await after.subscribe("b", { qos: 2 })).reasonCodes[0], 1);
      after.publish("a", "hello");
      assert.equal((await before.receive()).payload.toString(), "hello");

      writeFileSync(file, "listeners: nonsense\n");
      broker.signal("SIGHUP");
      await broker.line(/configuration reload failed/);
      after.send(packets.pingreq());
      await after.next("pingresp");
      for (const client of clients) client.close();
    },
  );
}

scenario("the broker logs why akasa reload has failed, as it does after SIGHUP", async () => {
  using folder = new UserFolder();
  const file = join(folder.path, "akasa.yaml");
  writeFileSync(file, "data_dir: data\nmanaged_files: true\n");
  await using broker = await folder.start(["--config", "akasa.yaml"]);
  writeFileSync(file, "data_dir: data\nmanaged_files: true\nmax_connections: many\n");
  assert.notEqual((await folder.spawn(["reload", "--data-dir", "data"]).finished).exitCode, 0);
  assert.match(await broker.program.line(/configuration reload failed/), /max_connections/);
});
