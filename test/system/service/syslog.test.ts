import assert from "node:assert/strict";
import { createSocket, type Socket } from "node:dgram";
import { on, once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryFolder } from "../../kit/mod.ts";
import { akasa } from "../kit/akasa-process.ts";
import { scenario } from "../kit/scenario.ts";

/** Closes at the end of the test. */
async function syslogServer(): Promise<Socket & AsyncDisposable> {
  const socket = createSocket("udp4").bind(0, "127.0.0.1");
  await once(socket, "listening");
  return socket;
}

scenario("a broker logs to a syslog server, from its first line to its last", async () => {
  await using server = await syslogServer();
  const messages = on(server, "message");
  const folder = temporaryFolder("syslog");
  const file = join(folder, "akasa.yaml");
  const address = `syslog://127.0.0.1:${server.address().port}`;
  writeFileSync(file, `listeners:\n  mqtt: { addr: "127.0.0.1:0" }\ndata_dir: ${folder}/data\nlog_to: ${address}\n`);
  await using broker = akasa("start", "--config", file);
  await broker.line(new RegExp(`the log goes to ${address}$`));
  let isStopped = false;
  for await (const [message] of messages as AsyncIterable<[Buffer]>) {
    const text = message.toString();
    // RFC 5424: daemon and info; version, time, machine, program, process, and neither message type nor data.
    assert.match(text, /^<30>1 \d{4}-\d\d-\d\dT[\d:.]+Z \S+ akasa \d+ - - \S/);
    if (/ - - listening listener=mqtt /.test(text)) broker.signal("SIGTERM");
    isStopped = text.endsWith(" - - stopped");
    if (isStopped) break;
  }
  assert.deepEqual([(await broker.finished).exitCode, isStopped], [0, true]);
});
