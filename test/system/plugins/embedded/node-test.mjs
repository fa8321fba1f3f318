import { mock } from "node:test";
import { serveInAllSetups } from "./scenarios.mjs";

mock.timers.enable();
const { createBroker } = await import("akasa");
await serveInAllSetups(createBroker);
