import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { it } from "node:test";
import { promisify } from "node:util";
import { nativeSkipReason } from "../../contract/transport/native-wire.ts";
import { startTestBroker } from "../../kit/mod.ts";

const run = promisify(execFile);
const noPython = spawnSync("python3", ["--version"]).status === 0 ? undefined : "python3 is not installed";

/**
 * `publish` returns when a subscriber has the message, so the broker reads each message separately. A new publisher
 * waits for its first acknowledgement, after which the kernel no longer expects responses like the CONNACK.
 */
const clients = String.raw`
import socket, struct, sys, time
def connect():
    s = socket.create_connection(("127.0.0.1", int(sys.argv[1])))
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    s.sendall(b"\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00")
    s.recv(4, socket.MSG_WAITALL)
    return s
subscriber = connect()
subscriber.sendall(b"\x82\x06\x00\x01\x00\x01a\x00")
subscriber.recv(5, socket.MSG_WAITALL)
def publish(s):
    s.sendall(b"\x30\x04\x00\x01am")
    assert subscriber.recv(6, socket.MSG_WAITALL)
def tcp(s, at): return struct.unpack_from("I", s.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 192), at)[0]
def unacknowledged(s): return tcp(s, 24)
def segments_in(s): return tcp(s, 140)
def await_acknowledgement(s):
    while unacknowledged(s) > 0: time.sleep(0.001)
def publisher():
    s = connect()
    publish(s)
    await_acknowledgement(s)
    return s
`;

/**
 * Prints the segments that came back for 40 messages, after the first 20. When the machine pauses, the kernel returns
 * to one segment per message, so up to 100 publishers try. A pause cannot lower the count.
 */
const quick = `${clients}
for _ in range(100):
    with publisher() as s:
        for _ in range(20): publish(s)
        before = segments_in(s)
        for _ in range(40): publish(s)
        segments = segments_in(s) - before
    if segments < 30: break
print(segments)
`;

/**
 * Publishes 400 messages, each when TCP has acknowledged the last. Prints how many the broker has read without an
 * acknowledgement, which then waits for the kernel's timer.
 */
const patient = `${clients}
s = publisher()
late = 0
for _ in range(400):
    publish(s)
    late += unacknowledged(s)
    await_acknowledgement(s)
print(late)
`;

async function publishing(program: string, port: number): Promise<number> {
  const { stdout } = await run("python3", ["-c", program, String(port)]);
  return Number(stdout);
}

for (const transport of ["io_uring", "epoll"] as const) {
  const skip = nativeSkipReason(transport) ?? noPython ?? false;

  it(`one TCP acknowledgement for two messages of a fast publisher (${transport})`, { skip }, async () => {
    await using broker = await startTestBroker({ transport });
    const segments = await publishing(quick, broker.port);
    assert.ok(segments > 10 && segments < 30, `${segments} segments`);
  });

  it(
    `a client that waits for TCP acknowledgements, as with Nagle, rarely waits long (${transport})`,
    { skip },
    async () => {
      await using broker = await startTestBroker({ transport });
      // After 8 in a row, then 16, 32, 64, 128; after every 8 it would be 44 times.
      const late = await publishing(patient, broker.port);
      assert.ok(late <= 15, `${late} times`);
    },
  );
}
