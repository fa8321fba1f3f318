import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { run, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

/** Prints each message that comes to a socket, as systemd would read it. */
const listener = `
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
print("bound", flush=True)
while True: print(s.recv(4096).decode().replace(chr(10), " "), flush=True)
`;

scenario("systemd is notified when the broker is ready, alive, and stopping", async () => {
  if (!existsSync("/usr/bin/python3")) throw new SkipTest("/usr/bin/python3 is not installed");
  const path = join(temporaryFolder("systemd"), "notify");
  const systemd = run("/usr/bin/python3", ["-c", listener, path]);
  await systemd.line(/^bound$/);
  const env = ["env", `NOTIFY_SOCKET=${path}`, "WATCHDOG_USEC=200000"];
  await using akasa = await startAkasaProcess("", env);
  assert.match(await systemd.line(/READY/), /^READY=1 MAINPID=\d+$/);
  await systemd.line(/^WATCHDOG=1$/);
  await akasa.stop();
  await systemd.line(/^STOPPING=1$/);
  await systemd.stop();
});
