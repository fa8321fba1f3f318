import assert from "node:assert/strict";
import { it } from "node:test";

import { ReasonCode } from "../../foundation/protocol/mod.ts";
import { conditionOf, healthy, type StoreState, type WriteAdmission } from "./admission.ts";
import { ManualJournal } from "../../../test/fixtures/store/manual-journal.ts";

const [yes, space, down, backlog] = ["admitted", "no_space", "unavailable", "backlog_full"] as const;

/** Columns: add, add beyond the room, replace, replace beyond the room, buffer, buffer beyond the backlog limit. */
const table: Record<StoreState, readonly WriteAdmission[]> = {
  open: [yes, space, yes, space, yes, yes],
  almost_full: [yes, space, yes, space, yes, yes],
  full: [space, space, yes, space, yes, yes],
  degraded: [down, down, yes, space, yes, yes],
  failing: [down, down, down, down, yes, backlog],
  failing_full: [space, space, space, space, yes, backlog],
  cut_off: [down, down, down, down, yes, backlog],
};

function journalIn(state: StoreState): ManualJournal {
  const journal = new ManualJournal();
  journal.sink.condition = conditionOf(state, 1000);
  return journal;
}

for (const [state, expected] of Object.entries(table)) {
  it(`admits the documented writes in the state ${state}`, () => {
    const journal = journalIn(state as StoreState);
    const sized = (["add", "replace"] as const).flatMap((kind) => [
      journal.admit(kind, 1000),
      journal.admit(kind, 1001),
    ]);
    assert.deepEqual([...sized, journal.admit("buffer", 1001), journal.admit("buffer", 2 ** 24)], expected);
  });
}

it("counts unwritten events against the room, except for a write without a size", () => {
  const journal = journalIn("open");
  journal.log.cleared(Buffer.alloc(2000, "t"), 1);
  assert.deepEqual([journal.admit("add", 1), journal.admit("add")], [space, yes]);
  assert.equal(journal.refusal, ReasonCode.quotaExceeded);
  journal.commit();
  assert.equal(journal.admit("add", 1), space);
  journal.sink.finish();
  assert.equal(journal.admit("add", 1), yes);
});

it("recognizes a healthy store by identity", () => {
  assert.equal(conditionOf("open"), healthy);
});
