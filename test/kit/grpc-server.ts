import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type ServerHttp2Session, type ServerHttp2Stream } from "node:http2";
import type { AddressInfo } from "node:net";

/** A gRPC server of a test. */
export interface GrpcServer extends AsyncDisposable {
  readonly url: string;
}

/** Compressed (1), length (4). */
const headBytes = 5;

/** Starts a gRPC server that answers each call with one message, which may come late or never, and ends the call. */
export async function startGrpcServer(
  answer: (request: Buffer, headers: IncomingHttpHeaders) => Promise<Buffer>,
): Promise<GrpcServer> {
  const sessions = new Set<ServerHttp2Session>();
  const server = createServer();
  server.on("session", (session) => {
    sessions.add(session);
    session.on("close", () => sessions.delete(session));
  });
  server.on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    stream.on("error", () => {
      // The client has what it wanted.
    });
    let request = Buffer.alloc(0);
    stream.on("data", (chunk: Buffer) => {
      request = Buffer.concat([request, chunk]);
      if (request.length < headBytes || request.length < headBytes + request.readUInt32BE(1)) return;
      void answer(request.subarray(headBytes), headers).then((message) => {
        // The client has timed out or closed.
        if (stream.destroyed || stream.closed) return;
        const head = Buffer.alloc(headBytes);
        head.writeUInt32BE(message.length, 1);
        stream.respond({ ":status": 200, "content-type": "application/grpc" }, { waitForTrailers: true });
        stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
        stream.end(Buffer.concat([head, message]));
      });
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      for (const session of sessions) session.destroy();
      server.close();
      await once(server, "close");
    },
  };
}
