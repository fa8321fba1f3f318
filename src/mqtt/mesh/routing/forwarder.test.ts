import assert from "node:assert/strict";
import { test } from "node:test";
import { publicationOf } from "../../../../test/fixtures/session/test-publication.ts";
import type { RemoteRoute } from "../../router/mod.ts";
import { AckTracker } from "../../session/mod.ts";
import { Link } from "../link/link.ts";
import { Record } from "../link/record.ts";
import { SpareBatches } from "../link/spare-batches.ts";
import type { Mesh } from "../mesh.ts";
import { Forwarder } from "./forwarder.ts";

/** Forwards a message to the shards 1 to 3, and returns their batches without the header. */
function forward(change: object): Buffer[] {
  const shards = [1, 2, 3];
  const options = { isRemote: false, bundle: null, spare: new SpareBatches(), onBegun: () => {} };
  const links = new Map(shards.map((shard) => [shard, new Link(shard, options)]));
  const dependencies = {
    links,
    forwarding: null,
    receipts: { unconfirmed: () => 0 },
    unstored: { trackerOf: () => null },
    backPressure: { refuses: () => false },
    loop: { now: () => 0 },
    sender: { sendIfLarge: () => {} },
    ...change,
  };
  const route = { shards, persistent: shards, passing: [] } as unknown as RemoteRoute;
  new Forwarder(dependencies as unknown as Mesh).forward(publicationOf("t", "payload", 1), route);
  return Array.from(links.values(), ({ writer }) => writer.bytes.subarray(8, writer.at));
}

test("an unstored message follows its publisher's unconfirmed inbox entry", () => {
  const batches = forward({
    receipts: { unconfirmed: ({ shard }: Link) => (shard === 2 ? 7 : 0) },
    unstored: { trackerOf: () => new AckTracker(() => {}), request: (link: Link) => link.begin(Record.unstored) },
  });
  assert.deepEqual(
    batches.map(([record]) => record),
    [Record.unstored, Record.after, Record.unstored],
  );
});
