import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { describe, it } from "node:test";
import { startTestApi, type TestApi } from "../../../test/kit/api-under-test.ts";

interface SlowRequest {
  /** Sends the rest of the body. */
  finish(): void;
  /** Everything that the broker sends until it closes the connection. */
  readonly answer: Promise<string>;
}

/** Sends a request without the end of its body, and waits until the broker has seen it. */
async function begin(api: TestApi, path: string, authorization: string): Promise<SlowRequest> {
  const socket = connect(api.admin.admin.port, "127.0.0.1");
  socket.on("error", () => {});
  await once(socket, "connect");
  const body = '{"topic": "t"}';
  const head = `POST /api/v1/${path} HTTP/1.1\r\nhost: localhost\r\nauthorization: ${authorization}`;
  socket.write(
    `${head}\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body.slice(0, 5)}`,
  );
  await fetch(`${api.admin.url}/health`);
  return { finish: () => socket.end(body.slice(5)), answer: text(socket).catch(() => "") };
}

describe("a body that takes longer than ten seconds", () => {
  it("is waited for if it comes with a key", async () => {
    await using api = await startTestApi({}, { manualClock: true });
    const upload = await begin(api, "messages", `Bearer ${api.keys.operator}`);
    await api.admin.advance(60_000);
    upload.finish();
    assert.match(await upload.answer, /^HTTP\/1\.1 200 /);
  });

  it("is cut off if it comes without one", async () => {
    await using api = await startTestApi({}, { manualClock: true });
    const refused = await begin(api, "messages", "Bearer wrong");
    const logIn = await begin(api, "session", "");
    await api.admin.advance(10_000);
    assert.match(await refused.answer, /^HTTP\/1\.1 401 /);
    assert.match(await logIn.answer, /^HTTP\/1\.1 408 /);
  });
});

describe("a response that takes longer than ten seconds", () => {
  it("does not time out for an authenticated caller", async (context) => {
    await using api = await startTestApi();
    const { broker } = api.admin;
    let socket: Socket | null = null;
    const note = (message: unknown): void => void ({ socket } = message as { readonly socket: Socket });
    subscribe("http.server.request.start", note);
    context.after(() => unsubscribe("http.server.request.start", note));
    // What Node.js would wait for while the broker reads its files again.
    let milliseconds: number | undefined;
    context.mock.method(broker, "reload", async () => void (milliseconds = socket?.timeout));
    assert.equal((await api.request("/reload", { method: "POST" })).status, 200);
    assert.equal(milliseconds, 120_000);
  });
});
