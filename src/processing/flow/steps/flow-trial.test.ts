import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { FlowTrial } from "./flow-trial.ts";

it("a flow that programs send messages to can be tried, although it names no topics", async () => {
  const file = join(temporaryFolder("flow-trial"), "uplinks.yaml");
  const to = { topic: "'devices/' + payload.device", payload: "payload.data" };
  writeFileSync(file, JSON.stringify({ source: { http: true }, to }));
  const trial = FlowTrial.open(file);
  const payload = Buffer.from('{"device":"7","data":"on"}');
  const head = { topic: "uplinks", qos: 1, retain: false, properties: {}, clientId: "", at: 0 } as const;
  const { rows } = await trial.run({ ...head, payload });
  trial.close();
  assert.deepEqual(rows, [{ topic: "devices/7", payload: "on" }]);
});
