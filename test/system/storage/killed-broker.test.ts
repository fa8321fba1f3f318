// What the kernel does with the connections of a broker whose process has ended.
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { it } from "node:test";
import { nativeSkipReason } from "../../contract/transport/native-wire.ts";
import { freePort, mosquittoSub, RawClient, TestAuthority } from "../../kit/mod.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";
import { startRunningBroker } from "../kit/running-broker.ts";
import { type FolderBroker, UserFolder } from "../kit/user-folder.ts";

async function retain(broker: FolderBroker, text: string): Promise<void> {
  await using publisher = await MqttJs.connected(broker, 5);
  await publisher.client.publishAsync("t", text, { qos: 1, retain: true });
}

for (const transport of ["io_uring", "epoll"] as const) {
  const options = { skip: nativeSkipReason(transport), timeout: 120_000 };

  it(`mosquitto_sub reconnects over TLS after a broker with ${transport} was killed`, options, async () => {
    using authority = new TestAuthority();
    using folder = new UserFolder();
    const [{ certFile: cert_file, keyFile: key_file }, port] = [authority.server(), await freePort()];
    const listeners = { mqtt: { addr: "127.0.0.1:0" }, mqtts: { addr: `127.0.0.1:${port}`, cert_file, key_file } };
    writeFileSync(join(folder.path, "akasa.yaml"), JSON.stringify({ listeners, transport, durability: "memory" }));
    const start = (): Promise<FolderBroker> => folder.start(["--config", "akasa.yaml"], []);
    await using first = await start();
    await retain(first, "first");
    await using subscriber = mosquittoSub(["-h", first.host, "-p", `${port}`, "--cafile", authority.caFile, "-t", "t"]);
    await subscriber.line(/^first$/);
    await first.program.stop("SIGKILL");
    await using second = await start();
    await retain(second, "second");
    assert.equal(await subscriber.line(/^second$/), "second");
  });

  it(`a client that reads only after a broker with ${transport} has stopped gets the last bytes`, options, async () => {
    await using running = await startRunningBroker({ transport });
    const publisher = await RawClient.connected(running, 5);
    // More than the client's kernel takes, so that the rest waits in the broker's kernel.
    const payload = Buffer.alloc(160_000, "x");
    await publisher.subscribe("done");
    const socket = connect(running.port, running.host).pause();
    await once(socket, "connect");
    const packets = {
      connect: "100c00044d515454040200000000",
      subscribe: "8206000100017400",
      done: "30060004646f6e65",
    };
    socket.write(Buffer.from(Object.values(packets).join(""), "hex"));
    await publisher.receive();
    await publisher.publishAcked("t", payload, { qos: 1 });
    await running.broker.stop();
    const received = await buffer(socket);
    assert.ok(received.includes(payload), `${received.length} bytes`);
  });
}
