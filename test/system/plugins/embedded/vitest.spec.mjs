import { test, vi } from "vitest";
import { serveInAllSetups, serveOneClient } from "./scenarios.mjs";

test("fake timers that are installed before the import or after the start do not stop the broker", async () => {
  vi.useFakeTimers();
  const { createBroker } = await import("akasa");
  await serveInAllSetups(createBroker);
  vi.useRealTimers();
  await serveOneClient(createBroker, {}, () => vi.useFakeTimers());
  vi.useRealTimers();
}, 90_000);
