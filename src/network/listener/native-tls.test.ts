import assert from "node:assert/strict";
import { createPrivateKey } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, readFileSync } from "node:fs";
import { connect as connectTcp } from "node:net";
import { after, describe, test } from "node:test";
import { connect as connectTls, type ConnectionOptions, type TLSSocket } from "node:tls";
import { needsOpenssl, TestAuthority } from "../../../test/kit/test-certificates.ts";
import { RecordClient } from "../../../test/kit/tls-records.ts";
import { Denials, silentLogger } from "../../foundation/base/mod.ts";
import { openNative, nativeSkipReason } from "../../../test/contract/transport/native-wire.ts";
import { fanOut, patterned } from "../../../test/contract/transport/packets.ts";
import { RecordingOwner } from "../../../test/contract/transport/recording-owner.ts";
import { type Channel, Turn } from "../transport/mod.ts";
import { listenerOptions, tlsSettings } from "../../../test/contract/listener/listener-wire.ts";
import type { ClientListener, ClientListenerOptions } from "./client-listener.ts";
import { openClientListener } from "./open-listener.ts";
import { type HandshakeCounters, newHandshakeCounters } from "./handshake-counters.ts";

interface OpenListener extends AsyncDisposable {
  readonly listener: ClientListener;
  readonly counters: HandshakeCounters;
  readonly turn: Turn;
  /** The first one who came in. */
  readonly first: Promise<{ readonly channel: Channel; readonly owner: RecordingOwner }>;
  connect(options?: ConnectionOptions): Promise<TLSSocket>;
}

describe("TLS of the native addon", { skip: nativeSkipReason("epoll") ?? needsOpenssl.skip }, () => {
  const authority = new TestAuthority();
  after(() => authority[Symbol.dispose]());
  const tls = tlsSettings(authority);

  async function open(
    onAccept: (channel: Channel) => void,
    clock = () => performance.now(),
    more: Partial<ClientListenerOptions> = {},
  ): Promise<OpenListener> {
    const transport = openNative({ backend: "epoll" });
    const turn = new Turn(clock, (run) => transport.schedule(run), transport.sink);
    const counters = newHandshakeCounters();
    const first = Promise.withResolvers<{ channel: Channel; owner: RecordingOwner }>();
    const accept = (channel: Channel): RecordingOwner => {
      onAccept(channel);
      const owner = new RecordingOwner();
      first.resolve({ channel, owner });
      return owner;
    };
    const listener = await openClientListener(listenerOptions(turn, accept, { tls, transport, counters, ...more }));
    const clients: TLSSocket[] = [];
    return {
      listener,
      counters,
      turn,
      first: first.promise,
      async connect(options = {}) {
        const where = { port: listener.port, host: "127.0.0.1", servername: "localhost" };
        const socket = connectTls({ ...where, ca: authority.caPem, ...options });
        clients.push(socket);
        await new Promise((resolve, reject) => socket.once("secureConnect", resolve).once("error", reject));
        return socket;
      },
      async [Symbol.asyncDispose]() {
        for (const client of clients) client.destroy();
        await listener.close();
        transport.close();
      },
    };
  }

  test("in a burst of handshakes, each turn handles as many as its time budget allows", async () => {
    const turns: number[] = [];
    const all = Promise.withResolvers<void>();
    let time = 0;
    // Each look at the clock takes longer than a turn should last.
    await using opened = await open(
      () => {
        if (turns.push(opened.turn.epoch) === 20) all.resolve();
      },
      () => (time += 10),
    );
    await Promise.all(Array.from({ length: 20 }, () => opened.connect()));
    await all.promise;
    // Two meet where one began with the turn and the next one before its end.
    assert.ok(new Set(turns).size >= 10, `accepted in turns ${turns.join(" ")}`);
  });

  test("a client that does not speak TLS gets an alert, and is refused and counted", async () => {
    await using opened = await open(() => assert.fail("nobody should come in"));
    const socket = connectTcp(opened.listener.port, "127.0.0.1");
    const told: Buffer[] = [];
    socket.on("data", (bytes: Buffer) => told.push(bytes));
    // A record of the handshake (22) with a message of a kind that no client sends.
    socket.write(Buffer.from([22, 3, 1, 0, 4, 99, 0, 0, 0]));
    await new Promise((resolve) => socket.once("close", resolve));
    const alert = Buffer.concat(told);
    // RFC 8446 section 6: an alert, and a fatal one.
    assert.deepEqual([alert[0], alert[5]], [21, 2]);
    assert.deepEqual([opened.counters.failed.tls, opened.counters.pending], [1, 0]);
  });

  test("a certificate chain that is larger than one write arrives complete", async () => {
    await using opened = await open(() => {});
    // Base64 in the file; OpenSSL's own clients take 100 KB at most.
    for (const { certFile } of tls.files.certificates) appendFileSync(certFile, authority.caPem.repeat(150));
    await opened.listener.reload();
    const socket = await opened.connect();
    assert.equal(socket.authorized, true);
  });

  test("a client's certificate with a forged signature disturbs nothing else that uses OpenSSL", async () => {
    const checks = { ...tls, files: { ...tls.files, caFile: authority.caFile }, verify: true };
    const refused = Promise.withResolvers<unknown>();
    const info = (): void => {
      try {
        // Tells the oldest error that it finds; an open connection of node:tls would end over it.
        createPrivateKey("no key");
      } catch (error) {
        refused.resolve(error);
      }
    };
    const denials = new Denials({ ...silentLogger, info }, () => 0);
    await using opened = await open(() => assert.fail("nobody should come in"), undefined, { tls: checks, denials });
    const { certFile, keyFile } = authority.issue("forged", { subject: "/CN=ann" });
    const der = Buffer.from(readFileSync(certFile, "utf8").replaceAll(/-----.*-----|\s/g, ""), "base64");
    der.writeUInt8(der.readUInt8(der.length - 1) ^ 1, der.length - 1);
    const cert = `-----BEGIN CERTIFICATE-----\n${der.toString("base64")}\n-----END CERTIFICATE-----\n`;
    const socket = await opened.connect({ cert, key: readFileSync(keyFile), maxVersion: "TLSv1.3" });
    socket.on("error", () => {});
    assert.equal(((await refused.promise) as NodeJS.ErrnoException).code, "ERR_OSSL_UNSUPPORTED");
    assert.equal(opened.counters.failed.certificate, 1);
  });

  test("a client that updates its keys endlessly is closed before it blocks other clients", async () => {
    await using opened = await open(() => {});
    using client = await RecordClient.connect(opened.listener.port, authority.caPem);
    const records: Buffer[] = [];
    for (let count = 0; count < 500; count++) {
      // RFC 8446 section 4.6.3: KeyUpdate (24).
      records.push(client.seal(22, [24, 0, 0, 1, 0]));
      client.changeKeys();
    }
    client.socket.write(Buffer.concat([...records, client.seal(23, [1])]));
    const { owner } = await opened.first;
    await owner.until(() => owner.closed > 0 || owner.length > 0);
    assert.equal(owner.cause, "TLS: too many handshake messages");
  });

  test("a key update that is split over two records takes effect", async () => {
    await using opened = await open(() => {});
    using client = await RecordClient.connect(opened.listener.port, authority.caPem);
    const { owner } = await opened.first;
    // All but the last byte of a KeyUpdate, after data that shows when it has arrived.
    client.socket.write(Buffer.concat([client.seal(23, [1]), client.seal(22, [24, 0, 0, 1])]));
    await owner.until(() => owner.length > 0);
    client.socket.write(client.seal(22, [0]));
    client.changeKeys();
    client.socket.write(client.seal(23, [2]));
    await owner.until(() => owner.length > 1 || owner.closed > 0);
    assert.deepEqual([...owner.received], [1, 2]);
  });

  test("output that OpenSSL cannot send during an incomplete key update closes the connection", async () => {
    await using opened = await open(() => {});
    using client = await RecordClient.connect(opened.listener.port, authority.caPem);
    const { channel, owner } = await opened.first;
    client.socket.write(Buffer.concat([client.seal(23, [1]), client.seal(22, [24, 0, 0, 1])]));
    await owner.until(() => owner.length > 0);
    fanOut(opened.turn, [channel], Buffer.from("never skipped silently"));
    await owner.until(() => owner.closed > 0);
    assert.equal(owner.cause, "TLS: incomplete handshake message");
  });

  test("a client that asks for new keys gets them", async () => {
    await using opened = await open(() => {});
    using client = await RecordClient.connect(opened.listener.port, authority.caPem);
    const { channel, owner } = await opened.first;
    client.socket.write(client.seal(22, [24, 0, 0, 1, 1]));
    client.changeKeys();
    client.socket.write(client.seal(23, [1]));
    await owner.until(() => owner.length > 0);
    const answer = once(client.reader, "data");
    fanOut(opened.turn, [channel], Buffer.from("sealed anew"));
    assert.equal(String(await answer), "sealed anew");
  });

  test("records that come byte by byte, are padded or empty bring the same data", async () => {
    await using opened = await open(() => {});
    using client = await RecordClient.connect(opened.listener.port, authority.caPem);
    client.socket.setNoDelay(true);
    const { owner } = await opened.first;
    // The type stands behind the data, and zeros behind that: so this is a record of data with three of them.
    const records = [client.seal(23, [1, 2]), client.seal(23, []), client.seal(0, [3, 23, 0, 0]), client.seal(23, [4])];
    for (const byte of Buffer.concat(records)) {
      await new Promise<void>((resolve) => void client.socket.write(Buffer.of(byte), () => resolve()));
    }
    await owner.until(() => owner.length > 3);
    assert.deepEqual([...owner.received], [1, 2, 3, 4]);
  });

  const wrongRecords: readonly (readonly [name: string, make: (client: RecordClient) => Buffer])[] = [
    ["changed on its way", (client) => flipped(client.seal(23, [1]))],
    ["longer than any", () => Buffer.from([23, 3, 3, 0x41, 1])],
    ["too short for a tag", () => Buffer.from([23, 3, 3, 0, 1, 0])],
    ["not protected", () => Buffer.from([21, 3, 3, 0, 2, 1, 0])],
    ["of zeros", (client) => client.seal(0, [0, 0])],
    ["with an unknown type", (client) => client.seal(24, [1])],
    ["with a message that only servers send", (client) => client.seal(22, [4, 0, 0, 0])],
    ["inside a handshake message", (client) => Buffer.concat([client.seal(22, [24]), client.seal(23, [1])])],
    ["with a fatal alert", (client) => client.seal(21, [2, 42])],
  ];
  for (const [name, make] of wrongRecords) {
    test(`a record ${name} ends its connection and no other`, async () => {
      await using opened = await open(() => {});
      using client = await RecordClient.connect(opened.listener.port, authority.caPem);
      const { owner } = await opened.first;
      client.socket.write(make(client));
      await owner.until(() => owner.closed > 0);
      // The wording of the reason depends on the version of OpenSSL.
      assert.match(owner.cause ?? "", /^TLS: \w/);
      assert.equal(owner.length, 0);
      assert.equal((await opened.connect()).authorized, true);
    });
  }

  for (const maxVersion of ["TLSv1.2", "TLSv1.3"] as const) {
    test(`a ${maxVersion} client resumes its session and is still identified by its certificate`, async () => {
      const checks = { ...tls, files: { ...tls.files, caFile: authority.caFile }, verify: true };
      const channels: Channel[] = [];
      const both = Promise.withResolvers<void>();
      const accept = (channel: Channel): void => void (channels.push(channel) === 2 && both.resolve());
      await using opened = await open(accept, undefined, { tls: checks });
      const { certFile, keyFile } = authority.issue(`resuming-${maxVersion}`, { subject: "/CN=ann" });
      const first = await opened.connect({ maxVersion, cert: readFileSync(certFile), key: readFileSync(keyFile) });
      // TLS 1.3 sends its tickets after the handshake.
      const [session] = maxVersion === "TLSv1.2" ? [first.getSession()] : await once(first.resume(), "session");
      const second = await opened.connect({ maxVersion, session: session as Buffer });
      await both.promise;
      assert.equal(second.isSessionReused(), true);
      assert.notEqual(channels[0]?.peer.certificate, null);
      assert.deepEqual(channels[1]?.peer.certificate, channels[0]?.peer.certificate);
    });

    test(`close_notify of a ${maxVersion} client ends the input after its last data`, async () => {
      await using opened = await open(() => {});
      const socket = await opened.connect({ maxVersion });
      const { channel, owner } = await opened.first;
      socket.resume().end("last");
      await owner.until(() => owner.ended > 0);
      assert.equal(String(owner.received), "last");
      channel.end();
      assert.deepEqual(await once(socket, "close"), [false]);
    });
  }

  const suites = ["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"];
  for (const ciphers of [...suites, "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256"]) {
    test(`data of any size arrives whole with ${ciphers}`, async () => {
      await using opened = await open(() => {});
      const socket = await opened.connect({
        ciphers,
        ...(ciphers.startsWith("TLS_") ? {} : { maxVersion: "TLSv1.2" }),
      });
      const { channel, owner } = await opened.first;
      owner.onReceived = (bytes) => fanOut(opened.turn, [channel], bytes);
      const sent = patterned(200_000, 7);
      const back: Buffer[] = [];
      const whole = new Promise<void>((resolve) => {
        socket.on("data", (bytes: Buffer) => {
          back.push(bytes);
          if (back.reduce((length, piece) => length + piece.length, 0) === sent.length) resolve();
        });
      });
      for (let at = 0, size = 1; at < sent.length; at += size, size = size * 3 + 1) {
        socket.write(sent.subarray(at, at + size));
      }
      await whole;
      assert.ok(Buffer.concat(back).equals(sent));
    });
  }
});

function flipped(record: Buffer): Buffer {
  record.writeUInt8(record.readUInt8(7) ^ 1, 7);
  return record;
}
