import assert from "node:assert/strict";
import { test } from "node:test";
import { decoded, encoded } from "../etcd/etcd-keys.ts";
import { fenceOperation, latestRecordIn } from "./fence.ts";

type Branch = "success" | "failure";

/** Returns the value that a branch of the fence transaction writes over an entry. */
async function fenceOver(value: Buffer, revision: number, branch: Branch = "success"): Promise<Buffer> {
  const call = async () => ({ kvs: [{ value: encoded(value), mod_revision: `${revision}` }] });
  const operation = await fenceOperation({ call }, "log/1");
  const { request_txn } = operation as { request_txn: Record<Branch, [{ request_put: { value: string } }]> };
  return decoded(request_txn[branch][0].request_put.value);
}

const record = Buffer.from("record");

test("repeated fences keep the position of the node's latest record", async () => {
  const value = await fenceOver(await fenceOver(record, 40), 50);
  assert.equal(latestRecordIn({ value, revision: 60 }), 40);
});

test("a fence that races with an append does not hide that record from the check for gaps", async () => {
  const value = await fenceOver(record, 40, "failure");
  assert.equal(latestRecordIn({ value, revision: 60 }), 60);
});
