import assert from "node:assert/strict";
import { once } from "node:events";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { test } from "node:test";
import type { IncomingConnection, Stage } from "./incoming-connection.ts";
import { webSocketStage, type WebSocketOptions } from "./websocket-stage.ts";

/** A socket whose peer reads nothing. */
function unread(): Duplex {
  return new Duplex({ read: () => {}, write: () => {} });
}

function stage(): Stage {
  const options: Partial<WebSocketOptions> = { path: "/mqtt", allowedOrigins: null, messageBytesMax: () => 1024 };
  return webSocketStage(options as WebSocketOptions);
}

test("a connection is cut if more requests come with one that was refused: they would all be worked on", async () => {
  const socket = unread();
  const handshake = { over: () => {}, refuse: () => {}, comesFrom: () => true };
  stage()({ socket: socket as Socket, handshake } as unknown as IncomingConnection);
  const closed = once(socket, "close");
  socket.push("GET / HTTP/1.1\r\nHost: akasa\r\n\r\n".repeat(2));
  await closed;
  assert.equal(socket.destroyed, true);
});
