import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { ManualClock, silentLogger } from "../../../foundation/base/mod.ts";
import { qualified } from "../../../foundation/protocol/mod.ts";
import { rebirthMilliseconds, RebirthRequests } from "./rebirth-requests.ts";

function setUp(): { clock: ManualClock; topics: string[]; requests: RebirthRequests } {
  const clock = new ManualClock();
  const topics: string[] = [];
  const requests = new RebirthRequests({
    clock,
    logger: silentLogger,
    publish: ({ topic }) => topics.push(topic.name),
  });
  return { clock, topics, requests };
}

describe("rebirth requests", () => {
  it("reach one edge node once in 30 seconds", () => {
    const { clock, topics, requests } = setUp();
    for (let elapsed = 0; elapsed < 2 * rebirthMilliseconds; elapsed += 1000) {
      requests.request("g/n");
      clock.advance(1000);
    }
    assert.deepEqual(topics, ["spBv1.0/g/NCMD/n", "spBv1.0/g/NCMD/n"]);
  });

  it("are limited to ten per second, and the others follow", () => {
    const { clock, topics, requests } = setUp();
    for (let node = 0; node < 25; node++) requests.request(`g/${node}`);
    clock.advance(1000);
    assert.equal(topics.length, 10);
    clock.advance(2000);
    assert.equal(topics.length, 25);
  });

  it("keep the tenant and the prefix of the edge node, and are withdrawn by a birth", () => {
    const { clock, topics, requests } = setUp();
    requests.request("g/reborn");
    requests.request(qualified("acme", "site/g/NBIRTH"));
    requests.cancel("g/reborn");
    clock.advance(1000);
    assert.deepEqual(topics, [qualified("acme", "site/spBv1.0/g/NCMD/NBIRTH")]);
  });
});
