import { fastify } from "fastify";
import { silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import { addApi } from "../api.ts";
import { BrowserSessions } from "../auth/browser-sessions.ts";
import { completeDocument } from "./complete-document.ts";

/** Generates the OpenAPI document for docs/reference/openapi.json. */
export async function apiReference(): Promise<object> {
  const app = fastify();
  await addApi(app, {
    reloadAccounts: () => Promise.resolve(),
    // Only the route schemas are read, so the dependencies are stubs.
    broker: { call: () => Promise.resolve(null) } as unknown as Broker,
    build: { version: "1", nodeId: "node" },
    read: () => Promise.reject(new Error("there is no broker")),
    uptime: () => 0,
    logger: silentLogger,
    clock: systemClock,
    keys: () => new Map(),
    isSafe: true,
    isTrustedProxy: () => false,
    log: null,
    control: null,
    hasEmqxRoutes: false,
    users: null,
    sessions: new BrowserSessions(systemClock, { secure: true }),
  });
  await app.ready();
  const document = completeDocument(app.swagger());
  await app.close();
  return document;
}
