import assert from "node:assert/strict";
import { Socket } from "node:net";
import { test } from "node:test";
import { startGrpcServer } from "../../../../test/kit/grpc-server.ts";
import { GrpcConnection } from "./grpc-connection.ts";

test("a connection with pending calls pings the server after a while", async (context) => {
  const keepAlive = context.mock.method(Socket.prototype, "setKeepAlive");
  await using server = await startGrpcServer((request) => Promise.resolve(request));
  const connection = new GrpcConnection(server.url, null);
  const status = await connection.call("a.Service/Echo", [Buffer.of(1)], { onMessage: () => {} }).ended;
  assert.equal(status?.code, 0);
  assert.deepEqual(keepAlive.mock.calls.at(-1)?.arguments, [true, 5000]);
  connection.close();
});

test("a watch requires a leader, but a request for a member's status does not", async () => {
  const required: unknown[] = [];
  await using server = await startGrpcServer((request, headers) => {
    required.push(headers["hasleader"]);
    return Promise.resolve(request);
  });
  const connection = new GrpcConnection(server.url, null);
  for (const method of ["etcdserverpb.Watch/Watch", "etcdserverpb.Maintenance/Status"])
    await connection.call(method, [Buffer.of(1)], { onMessage: () => {} }).ended;
  connection.close();
  assert.deepEqual(required, ["true", undefined]);
});
