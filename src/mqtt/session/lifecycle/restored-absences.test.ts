import assert from "node:assert/strict";
import { it } from "node:test";
import { noVisitor, openLocal, testFolder } from "../../../../test/fixtures/store/journal-kind.ts";
import { DurableCluster } from "../../../../test/fixtures/shard/durable-cluster.ts";

/** More than are recorded in one go. */
const sessions = 1200;

it("remembers since when clients are offline that were connected when the process ended", async () => {
  using folder = testFolder();
  {
    const journal = await openLocal(folder.path);
    const { log } = journal;
    log.shardIndex = 0;
    for (let session = 1; session <= sessions; session++) {
      log.session(session, `c${session}`, 3600);
      log.presence(session, 0, 0, 0);
    }
    await journal.close();
  }
  const cluster = await DurableCluster.start({ folder: folder.path, shards: 2, seed: 1 });
  await cluster[Symbol.asyncDispose]();
  const away: number[] = [];
  const presence = (session: number, offlineSince: number): void => void (offlineSince > 0 && away.push(session));
  const journal = await openLocal(folder.path, { ...noVisitor, presence });
  await journal.close();
  assert.equal(away.length, sessions);
});
