import type http from "node:http";

/** Returns `node:http`. An `import` evaluates its `WebSocket` export, which loads all of `fetch` into the thread. */
export function nodeHttp(): typeof http {
  return process.getBuiltinModule("node:http");
}
