import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";

import { ManualClock } from "../../foundation/base/mod.ts";
import { fetchText } from "./fetch-text.ts";

/** Ports that browsers, and `fetch` with them, refuse; some are in use somewhere. */
const blocked = [10080, 6697, 6669, 6668, 6667, 6666, 6665, 6566, 6000, 5061, 5060];

test("a server on a port that browsers block is asked like the others", async () => {
  const server = createServer((request, response) => {
    let body = "";
    request.on("data", (chunk: Buffer) => (body += chunk.toString()));
    request.on("end", () => response.end(`\uFEFF${request.method} ${body}`));
  });
  for (const port of blocked) {
    server.listen(port, "127.0.0.1");
    const isListening = await once(server, "listening").then(
      () => true,
      () => false,
    );
    if (isListening) break;
  }
  const address = server.address();
  assert.ok(typeof address === "object" && address !== null, "all of these ports are in use");
  const limits = { timeoutMilliseconds: 1000, bytesMax: 100 };
  const url = `http://127.0.0.1:${address.port}/`;
  const answer = await fetchText({ url, method: "POST", headers: {}, body: "é", ...limits }, new ManualClock());
  assert.deepEqual(answer, { kind: "answer", status: 200, text: "POST é" });
  const again = await fetchText({ url, method: "GET", headers: {}, ...limits }, new ManualClock());
  assert.deepEqual(again, { kind: "answer", status: 200, text: "GET " });
  server.closeAllConnections();
  server.close();
});
