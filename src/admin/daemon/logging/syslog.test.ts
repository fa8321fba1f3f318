import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { nativeSkipReason } from "../../../../test/contract/transport/native-wire.ts";
import { run, temporaryFolder } from "../../../../test/kit/mod.ts";
import { Syslog } from "./syslog.ts";

// Messages in this form have the time of the machine.
process.env["TZ"] = "UTC";

/** Prints each message that comes to a socket, as the syslog server of a machine reads it. */
const listener = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print("bound", flush=True)
while True: print(s.recv(65536).decode(), flush=True)
`;

// Only the addon can write to a Unix datagram socket.
const skip = nativeSkipReason("epoll") ?? false;

test("the socket of a machine's own syslog gets what programs in C send it", { skip }, async (context) => {
  if (!existsSync("/usr/bin/python3")) {
    context.skip("/usr/bin/python3 is not installed");
    return;
  }
  const path = join(temporaryFolder("syslog"), "log");
  const told: unknown[] = [];
  const trouble = { onFailure: (reason: string) => told.push(reason), onLeftOut: (lines: number) => told.push(lines) };
  const syslog = await Syslog.open({ address: `syslog://${path}`, format: "text", ...trouble });
  const entry = { level: "warn", time: "2026-01-05T08:09:10.123Z", msg: "port is odd", port: 1883 };
  syslog.write(JSON.stringify(entry));
  assert.deepEqual(told, [`syslog://${path} (ENOENT)`]);
  await using server = run("/usr/bin/python3", ["-c", listener, path]);
  await server.line(/^bound$/);
  syslog.write(JSON.stringify({ ...entry, msg: "ä".repeat(5000) }));
  syslog.write(JSON.stringify(entry));
  await server.line(/^<28>Jan {2}5 08:09:10 akasa\[\d+\]: port is odd port=1883$/);
  assert.match(await server.line(/ä/), /^<28>Jan.{20,50}: ä{4000,4090}$/);
  assert.deepEqual(told.slice(1), [1]);
});

test("a syslog server whose name does not resolve is reported once", async () => {
  const told: string[] = [];
  const trouble = {
    onFailure: (reason: string) => void told.push(reason),
    onLeftOut: () => assert.fail("no line has arrived"),
  };
  // No machine has so long a name, so that nobody is asked for it.
  const address = `syslog://${"x".repeat(300)}:514`;
  const syslog = await Syslog.open({ address, format: "text", ...trouble });
  for (const msg of ["first", "second"]) {
    syslog.write(JSON.stringify({ level: "info", time: "2026-01-05T08:09:10.123Z", msg }));
  }
  await syslog.close();
  assert.equal(told.length, 1);
  assert.match(told[0] ?? "", /^syslog:\/\/x+:514 \([A-Z_]+\)$/);
});
