import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { startHttpServer } from "../../../test/kit/http-server.ts";
import { batchOf, openWriter } from "../../../test/contract/flow/system-under-test.ts";

const keys = { access_key: "a", secret_key: "secret key" };
const target = { line: "payload", gzip: false };

describe("an S3 store", () => {
  for (const [status, code] of [
    [429, ""],
    [429, "TooManyRequests"],
    [408, ""],
    [503, "SlowDown"],
    [400, "RequestTimeout"],
    [400, "ExpiredToken"],
    [400, "BadDigest"],
    [409, "OperationAborted"],
  ] as const) {
    it(`gets the object again after ${status} ${code}`, async () => {
      const replies = [{ status, body: code === "" ? "" : `<Error><Code>${code}</Code></Error>` }];
      await using store = await startHttpServer(() => replies.shift() ?? { body: "" });
      await using opened = openWriter("s3", { connection: { url: store.url, ...keys }, target });
      await opened.writer.write(batchOf(["1"], 1));
      assert.deepEqual(
        [opened.updates.map(({ state }) => state), store.requests.map(({ body }) => body)],
        [
          ["retrying", "running"],
          ["1\n", "1\n"],
        ],
      );
    });
  }

  const digest = (name: string): string => createHash(name).update("123456789\n").digest("base64");
  for (const [settings, expected] of [
    [{}, { "content-md5": digest("md5") }],
    [{ checksum: "sha256" }, { "x-amz-checksum-sha256": digest("sha256") }],
    [{ checksum: "crc32" }, { "x-amz-checksum-crc32": "4BF3Vw==" }],
    [{ checksum: "none", session_token: "t/+=" }, { "x-amz-security-token": "t/+=" }],
  ] as const) {
    const [name = ""] = Object.keys(expected);
    it(`gets a signed ${name} header with ${JSON.stringify(settings)}`, async () => {
      await using store = await startHttpServer(() => ({ body: "" }));
      await using opened = openWriter("s3", { connection: { url: store.url, ...keys, ...settings }, target });
      await opened.writer.write(batchOf(["123456789"], 1));
      const headers = store.requests[0]?.headers ?? {};
      const optional = Object.entries(headers).filter(([key]) => /md5|checksum|token/.test(key));
      assert.deepEqual(Object.fromEntries(optional), expected);
      assert.match(headers.authorization ?? "", new RegExp(`SignedHeaders=\\S*${name}`));
    });
  }
});
