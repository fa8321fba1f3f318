// The losses of a broker that is killed before anything has polled its problems.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { RawClient } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";
import { ProblemSite } from "./problem-site.ts";

/** True once a file of the store has the text, after which kill -9 cannot lose it. */
function isWritten(folder: string, text: string): boolean {
  return readdirSync(folder, { recursive: true, withFileTypes: true }).some(
    (entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes(text),
  );
}

for (const shards of [1, 2]) {
  scenario(`a new loss and the count of a burst survive kill -9 without a poll (${shards} shards)`, async () => {
    const yaml = `shards: ${shards}\nmax_topic_levels: 1\n`;
    await using killed = await startAkasaProcess(yaml, ["env", "AKASA_DURABILITY=local"]);
    const data_dir = join(killed.folder, "data");
    await using meter = await RawClient.connected({ ...killed, adopt: () => {} }, 4, { clientId: "meter" });
    for (const count of [1, 2, 3]) {
      await meter.publishAcked("a/b", "1");
      if (count !== 2) await eventually(async () => assert.ok(isWritten(data_dir, `"count":${count},"firstAt"`)));
    }
    killed.signal("SIGKILL");
    await killed.stop();
    await using site = new ProblemSite();
    await site.start({ shards, data_dir, max_topic_levels: 1 });
    const { items } = await site.broker.call("losses", {});
    assert.deepEqual(
      items.map(({ count, samples }) => [count, samples[0]?.clientId]),
      [[3, "meter"]],
    );
  });
}
