import assert from "node:assert/strict";
import { readdirSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { diskTest, SmallDisk } from "../../../../test/kit/small-disk.ts";
import { CommitClaim } from "./commit-claim.ts";
import { Claim, DiskSpace } from "./disk-space.ts";
import { FolderVolume, sizeOf } from "./folder-disk.ts";

const megabyte = 1024 * 1024;

async function open({ path }: SmallDisk, segmentMegabytes = 0): Promise<DiskSpace> {
  const volume = new FolderVolume(path);
  await volume.prepare();
  const space = new DiskSpace(volume);
  await space.measure(0);
  await space.maintain(segmentMegabytes * megabyte, 0);
  return space;
}

function reservedMegabytes({ path }: SmallDisk): number {
  return sizeOf(join(path, "RESERVE")) / megabyte;
}

function claimOf({ ledger }: DiskSpace, shardIndex: number): CommitClaim {
  return new CommitClaim(ledger ?? assert.fail("no ledger"), shardIndex);
}

diskTest("a shard cannot use the claim of another shard or of a purge", async () => {
  using disk = new SmallDisk(40);
  const space = await open(disk, 4);
  const [first, second] = [claimOf(space, 0), claimOf(space, 1)];
  assert.ok(first.covers(3 * megabyte));
  disk.fill();
  assert.deepEqual([second.covers(3 * megabyte), second.covers(1000)], [false, true]);
  first.reduceTo(0);
  assert.ok(second.covers(3 * megabyte));
});

diskTest("a shard gets no claim on a full disk while the engine releases the claims of commits", async () => {
  using disk = new SmallDisk(40);
  const { file, claims } = (await open(disk)).ledger ?? assert.fail("no ledger");
  const interrupted = {
    claims,
    // The engine's thread runs just before the shard examines the reserve.
    get file() {
      claims.fill(0, Claim.commits);
      return file;
    },
  };
  disk.fill();
  claims[Claim.commits] = megabyte;
  assert.equal(new CommitClaim(interrupted, 0).covers(6 * megabyte), false);
  assert.equal(claims[Claim.commits], 0);
});

diskTest("the claims of commits are released first, and the claim of a purge last", async () => {
  using disk = new SmallDisk(40);
  const space = await open(disk, 4);
  claimOf(space, 0).covers(2.5 * megabyte);
  const sizes = [reservedMegabytes(disk)];
  while ((await space.releaseCommits()) || (await space.release(null))) sizes.push(reservedMegabytes(disk));
  assert.deepEqual(sizes, [12, 10, 6, 0]);
});

diskTest("the reserve returns the space of a finished commit", async () => {
  using disk = new SmallDisk(40);
  const space = await open(disk);
  for (const shardIndex of [0, 1]) claimOf(space, shardIndex).covers(2.5 * megabyte);
  claimOf(space, 0).reduceTo(0);
  for (let second = 0; second < 10; second++) await space.maintain(0, 0);
  assert.equal(reservedMegabytes(disk), 6);
});

diskTest("a crash during a large commit does not leave a small disk full", async () => {
  using disk = new SmallDisk(4);
  assert.ok(claimOf(await open(disk), 0).covers(3.25 * megabyte));
  assert.deepEqual([(await open(disk)).isFull, reservedMegabytes(disk)], [false, 0.5]);
});

diskTest("the reserve counts no hole after the engine and a shard both fail to extend it", async () => {
  using disk = new SmallDisk(8);
  const volume = new FolderVolume(disk.path);
  await volume.reserve(2 * megabyte);
  const growing = volume.reserve(4 * megabyte);
  // The shard removes its part, which the engine has already counted.
  truncateSync(volume.file, megabyte);
  disk.fill();
  await growing;
  assert.equal(reservedMegabytes(disk), 1);
});

diskTest("a reserve that an operator has deleted is restored", async () => {
  using disk = new SmallDisk(40);
  const space = await open(disk);
  rmSync(join(disk.path, "RESERVE"));
  await space.measure(0);
  assert.equal(reservedMegabytes(disk), 4);
});

diskTest("the reserves of earlier versions become one file, even on a full disk", async () => {
  using disk = new SmallDisk(40);
  for (const [suffix, size] of Object.entries({ "": 4, "-purge": 6, "-log": 1, "-0": 1, ".new": 1, "-notes": 1 })) {
    writeFileSync(join(disk.path, `RESERVE${suffix}`), Buffer.alloc(size * megabyte, 1));
  }
  disk.fill();
  await open(disk, 4);
  assert.deepEqual(readdirSync(disk.path).toSorted(), ["RESERVE", "RESERVE-notes", "filler"]);
  assert.equal(reservedMegabytes(disk), 10);
});
