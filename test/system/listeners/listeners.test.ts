import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RawClient, type Target } from "../../kit/mod.ts";
import { pollInterval } from "../../kit/poll-interval.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { scenario } from "../kit/scenario.ts";

/** The timer that runs for the broker's end of a connection, as Linux tells it: 2 is TCP keep-alive. */
function timerOf(port: number): string | undefined {
  const local = port.toString(16).toUpperCase().padStart(4, "0");
  const lines = readFileSync("/proc/net/tcp", "utf8").split("\n");
  const fields = lines.map((line) => line.trim().split(/\s+/));
  // State 01 is ESTABLISHED.
  return fields.find(([, address, , state]) => address === `0100007F:${local}` && state === "01")?.[5]?.slice(0, 2);
}

/** A client is connected before the broker has accepted it, and another timer runs while an answer is on its way. */
async function untilKeptAlive(port: number, signal: AbortSignal): Promise<void> {
  while (timerOf(port) !== "02") {
    signal.throwIfAborted();
    await pollInterval();
  }
}

for (const transport of ["io_uring", "epoll", "node"] as const) {
  scenario(`the system asks clients that say nothing whether they are still there (${transport})`, async (context) => {
    if (!existsSync("/proc/net/tcp")) return context.skip("only Linux tells it");
    const listeners = { mqtt: { addr: "127.0.0.1:0" }, ws: { addr: "127.0.0.1:0" } };
    await using running = await startRunningBroker({ transport, listeners });
    if (running.broker.transport.name !== transport) return context.skip(running.broker.transport.reason);
    await RawClient.connected(running, 4, { keepAlive: 0 });
    await untilKeptAlive(running.port, context.signal);
    const webSocket = running.broker.listeners.find(({ name }) => name === "ws")?.port ?? 0;
    const socket = connect(webSocket, "127.0.0.1");
    await once(socket, "connect");
    await untilKeptAlive(webSocket, context.signal);
    socket.destroy();
  });
}

scenario("several listeners of one kind serve the same sessions, each under its own name", async () => {
  const path = join(tmpdir(), `akasa-listeners-${process.pid}.sock`);
  const mqtt = [
    { addr: "127.0.0.1:0" },
    { addr: "[::1]:0" },
    { addr: `unix:${path}`, name: "local", unix_mode: "600" },
    { addr: "127.0.0.1:0", reuse_port: true },
  ];
  await using running = await startRunningBroker({ listeners: { mqtt } });
  const { listeners } = running.broker;
  assert.deepEqual(
    listeners.map(({ name }) => name),
    ["mqtt", "mqtt-2", "local", "mqtt-4"],
  );
  assert.equal(statSync(path).mode & 0o777, 0o600);
  const targets: Target[] = listeners.map(({ address, port }) => {
    const host = address.startsWith("unix:") ? address : address.slice(0, address.lastIndexOf(":"));
    return { host: host.replace(/[[\]]/g, ""), port, adopt: (client) => running.adopt(client) };
  });
  const clients = await Promise.all(targets.map((target) => RawClient.connected(target, 5)));
  for (const client of clients) await client.subscribe("news");
  clients[2]?.publish("news", "to all");
  for (const client of clients) assert.equal((await client.receive()).payload.toString(), "to all");
});
