// Export and inspect hold only a part of the sessions at a time.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { type ArchiveLine, inspectFolder, makeFolder, messageFromLine } from "../../../src/storage/archive/mod.ts";
import { ForwardedContentKind, type Publication } from "../../../src/storage/store/mod.ts";
import { akasaMain } from "../../kit/akasa-main.ts";
import { temporaryFolder } from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";

function exportWithSmallHeap(folder: string): string {
  const words = ["--max-old-space-size=56", akasaMain, "export", folder];
  return execFileSync(process.execPath, words, { encoding: "utf8", maxBuffer: Infinity, stdio: "pipe" });
}

function messageTo(topic: string): Publication {
  const fields = { retain: false, payload: "", properties: {}, expirySeconds: null, arrived: 0, publisher: "" };
  return messageFromLine({ ...fields, topic, qos: 1 });
}

/** Creates a store with a session for each filter, and messages in transit to their shard. Session 0 has a will. */
async function storeInTransit(filters: readonly string[], topics: readonly string[]): Promise<string> {
  const folder = join(temporaryFolder("archives"), "data");
  const journal = await makeFolder(folder);
  const { log } = journal;
  log.shardIndex = 1;
  for (const [index, filter] of filters.entries()) {
    log.session(index + 1, String(index), 3600);
    log.presenceOf(index + 1, { offlineSince: 0, sentTo: 0, quota: 0 });
    log.subscribed(index + 1, filter, 1, 0);
  }
  log.will(1, messageTo("will"), 0);
  for (const publication of topics.map(messageTo)) {
    log.forwarded([1], { what: ForwardedContentKind.message, header: Buffer.alloc(0), publication });
  }
  await journal.close();
  return folder;
}

scenario("an export queues messages in transit for their subscribers, and keeps wills unpublished", async () => {
  const filters = ["a/b", "+/b", "a/b/#", "#", "a", "a/b/+", "+/", "will"];
  const lines = exportWithSmallHeap(await storeInTransit(filters, ["a/b", "c/"]))
    .trimEnd()
    .split("\n");
  const found = lines.flatMap((text) => {
    const line = JSON.parse(text) as ArchiveLine;
    if (line.kind === "will") return `will of ${line.clientId}`;
    return line.kind === "queued"
      ? `${line.message?.topic} to ${line.places.map(({ clientId }) => clientId).join()}`
      : [];
  });
  assert.deepEqual(found, ["will of 0", "a/b to 0,1,2,3", "c/ to 3,6"]);
});

scenario(
  "an export does not keep all sessions in the heap",
  async () => {
    const filters = Array.from({ length: 60_000 }, (_, index) => `devices/${index}`);
    const folder = await storeInTransit(filters, ["devices/59999"]);
    const output = exportWithSmallHeap(folder);
    assert.equal(output.split('{"kind":"subscription"').length - 1, 60_000);
    assert.match(output, /"places":\[\{"clientId":"59999"/);
  },
  { within: 300_000 },
);

scenario("inspect counts the sessions that it does not list", async () => {
  const folder = await storeInTransit(
    Array.from({ length: 2500 }, () => "a"),
    [],
  );
  const { sessions, sessionTotals } = await inspectFolder(folder, { sessionsMax: 5 });
  assert.deepEqual([sessions.map(({ clientId }) => clientId).join(), sessionTotals.count], ["0,1,10,100,1000", 2500]);
});
