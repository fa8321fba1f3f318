import { jest, test } from "@jest/globals";
import { serveInAllSetups, serveOneClient } from "./scenarios.mjs";

test("fake timers that are installed before the import or after the start do not stop the broker", async () => {
  jest.useFakeTimers();
  const { createBroker } = await import("akasa");
  await serveInAllSetups(createBroker);
  jest.useRealTimers();
  await serveOneClient(createBroker, {}, () => jest.useFakeTimers());
  jest.useRealTimers();
}, 90_000);
