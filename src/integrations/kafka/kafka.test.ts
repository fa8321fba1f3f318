import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Admin, Producer } from "@platformatic/kafka";
import { pollInterval } from "../../../test/kit/poll-interval.ts";
import { startHttpServer } from "../../../test/kit/http-server.ts";
import { Kafka, unsignedToken } from "../../../test/kit/kafka.ts";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { type LogFields, ManualClock, silentLogger, systemClock } from "../../foundation/base/mod.ts";
import { type BatchMessage, readBatch } from "../../processing/flow/batch.ts";
import { type DeclareTest, driverContract } from "../../../test/contract/flow/driver-contract.ts";
import {
  batchOf,
  openWriter,
  type SystemKind,
  type SystemUnderTest,
} from "../../../test/contract/flow/system-under-test.ts";
import { valuesInJson } from "../../../test/contract/flow/value-contract.ts";
import type { Settings } from "../../processing/flow/definition/flow-definition.ts";
import { propertiesOf } from "../../processing/flow/steps/step-message.ts";
import { contentOf } from "../../processing/flow/retry-envelope.ts";
import { openKafkaSource } from "../../processing/flow/sources/kafka-source.ts";
import { completeSettings } from "../../processing/flow/sinks/mod.ts";
import type { KafkaSettings } from "./kafka.ts";

/** The running server, for tests that read keys and partitions. */
const started = Promise.withResolvers<Kafka>();

/** Whose disk is full ends: that is as if it were killed. */
const kafka: SystemKind = {
  name: "kafka",
  valueKinds: ["text", "integer"],
  timeoutMilliseconds: 3000,
  isExact: false,
  // A broker takes a megabyte at once.
  refused: JSON.stringify({ number: 606, text: "x".repeat(1_100_000) }),
  async start(authority) {
    const server = await Kafka.start(authority);
    started.resolve(server);
    const { certFile, keyFile } = authority.issue("flow", { subject: "/CN=flow" });
    const tls = { ca_file: authority.caFile, cert_file: certFile, key_file: keyFile };
    const secure = { brokers: [server.secureBroker], user: "akasa", password: "secret", mechanism: "PLAIN", tls };
    return {
      connection: { brokers: [server.broker] },
      secure: {
        connection: secure,
        wrongPassword: { ...secure, password: "another" },
        useCertificate: (certificate) => Promise.resolve(server.useCertificate(certificate)),
      },
      target: { topic: "'readings'" },
      read: async () => (await server.values("readings")).map(numberIn),
      valueStore: (kind) =>
        Promise.resolve({
          target: { topic: `'${kind}'`, value: "payload" },
          read: async () => valuesInJson(await server.values(kind)),
        }),
      kill: () => server.kill(),
      run: () => server.run(),
      stop: () => server.stop(),
      hang: (isHung) => server.hang(isHung),
      [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
    };
  },
};

/** Results of `BuiltInPartitioner.partitionForKey(key, 3)` in Kafka's Java client 4.1.1. */
const javaPartitions = {
  "": 0,
  a: 1,
  ab: 2,
  abc: 0,
  "21": 0,
  foobar: 0,
  ü: 2,
  "€": 1,
  "sensor-1": 1,
  "sensor-2": 1,
  "sensor-3": 2,
  "sensor-4": 2,
  "plant/press/reading": 1,
};

function numberIn(payload: string): number {
  return (JSON.parse(payload) as { number: number }).number;
}

/** Reads as a flow does, until `take` has had enough. */
async function readFlow(system: SystemUnderTest, take: (numbers: readonly number[]) => boolean): Promise<void> {
  const { connection } = completeSettings("kafka", system);
  const enough = Promise.withResolvers<void>();
  const source = openKafkaSource({
    flow: "in",
    // Its schema has completed them.
    settings: () => connection as unknown as KafkaSettings,
    topics: ["readings"],
    qos: 1,
    clock: systemClock,
    store(batch) {
      const payloads = readBatch(batch).map(({ publication }) => publication.payload.toString());
      if (!take(payloads.map(numberIn))) return Promise.resolve(payloads.length);
      enough.resolve();
      // It is not told that this batch is safe.
      return new Promise(() => {});
    },
    onUpdate: () => {},
  });
  await enough.promise;
  await source.close();
}

/** Consumes a topic as a new flow, until it has received `count` messages. */
async function consume(given: Settings, topic: string, count: number) {
  const { connection } = completeSettings("kafka", { connection: given, target: {} });
  const messages: BatchMessage["publication"][] = [];
  const warnings: (LogFields | undefined)[] = [];
  const enough = Promise.withResolvers<void>();
  const source = openKafkaSource({
    flow: topic,
    settings: () => connection as unknown as KafkaSettings,
    topics: [topic],
    qos: 1,
    clock: systemClock,
    logger: { ...silentLogger, warn: (_, fields) => void warnings.push(fields) },
    store(batch) {
      const received = readBatch(batch).map(({ publication }) => contentOf(publication));
      if (messages.push(...received) >= count) enough.resolve();
      return Promise.resolve(received.length);
    },
    onUpdate: () => {},
  });
  await enough.promise;
  await source.close();
  return { messages, warnings };
}

function testRecords(test: DeclareTest): void {
  test("a source reads new partitions, and counts the records that retention has deleted", async ({ connection }) => {
    const server = await started.promise;
    await server.createTopic("grown", 1);
    const client = { clientId: "test", bootstrapBrokers: [server.broker] };
    const [admin, producer, clock] = [new Admin(client), new Producer(client), new ManualClock()];
    const send = async (partition: number, ...values: readonly string[]): Promise<void> => {
      const metadata = () => producer.metadata({ topics: ["grown"], forceUpdate: true });
      while ((await metadata()).topics.get("grown")?.partitions[partition] === undefined) await pollInterval();
      await producer.send({ messages: values.map((one) => ({ topic: "grown", partition, value: Buffer.from(one) })) });
    };
    const seen: string[] = [];
    const open = () =>
      openKafkaSource({
        flow: "grown",
        settings: () => completeSettings("kafka", { connection, target: {} }).connection as unknown as KafkaSettings,
        topics: ["grown"],
        qos: 1,
        clock,
        store: async (batch) =>
          -seen.length + seen.push(...readBatch(batch).map((one) => String(one.publication.payload))),
        onLost: (messages) => void seen.push(`lost ${messages}`),
        onUpdate: () => {},
      });
    const expect = async (...expected: readonly string[]): Promise<void> => {
      for (; seen.length < expected.length; await pollInterval()) clock.advance(500);
      // A gap is counted when the source connects, or else with its next records.
      assert.deepEqual(seen.toSorted(), expected.toSorted());
    };
    const first = open();
    await send(0, "a");
    await expect("a");
    await admin.createPartitions({ topics: [{ name: "grown", count: 3, assignments: null }] });
    await send(1, "b");
    await expect("a", "b");
    await first.close();
    await send(0, "c", "d", "e");
    await admin.deleteRecords({ topics: [{ name: "grown", partitions: [{ partition: 0, offset: 3n }] }] });
    const second = open();
    await expect("a", "b", "e", "lost 2");
    await second.close();
    // The source has never had a record from this partition.
    await send(2, "f", "g");
    await admin.deleteRecords({ topics: [{ name: "grown", partitions: [{ partition: 2, offset: 1n }] }] });
    const third = open();
    await expect("a", "b", "e", "lost 2", "g", "lost 1");
    await Promise.all([third.close(), admin.close(), producer.close()]);
  });

  test("a source passes records with null and binary parts, and logs what it omits", async ({ connection }) => {
    const server = await started.promise;
    await server.createTopic("odd", 1, { "message.timestamp.after.max.ms": String(2n ** 62n) });
    const bytes = (text: string): Buffer => Buffer.from(text);
    const headers = new Map([
      [bytes("null"), null],
      [bytes("nul"), bytes("a\0b")],
      [bytes("binary"), Buffer.of(255)],
      [Buffer.of(255), bytes("name")],
      [bytes("long"), Buffer.alloc(70_000, "a")],
      [bytes("empty"), bytes("")],
      [bytes("text"), bytes("\uFFFDü")],
    ]) as Map<Buffer, Buffer>;
    const records = [
      { headers, key: Buffer.of(0, 255), value: bytes("headers"), timestamp: 1n },
      { key: bytes("deleted"), value: null as unknown as Buffer },
      { value: bytes("future"), timestamp: 2n ** 60n },
      { value: Buffer.of(0, 255) },
    ];
    const producer = new Producer({
      clientId: "test",
      bootstrapBrokers: [server.broker],
      retries: 50,
      retryDelay: 100,
    });
    for (const record of records) await producer.send({ messages: [{ topic: "odd", ...record }] });
    await producer.close();
    const { messages, warnings } = await consume(connection, "odd", records.length);
    assert.deepEqual(
      messages.map((message) => [message.payload.toString("latin1"), propertiesOf(message).userProperties ?? []]),
      [
        [
          "headers",
          [
            ["empty", ""],
            ["text", "\uFFFDü"],
          ],
        ],
        [
          "",
          [
            ["kafka-key", "deleted"],
            ["kafka-tombstone", "true"],
          ],
        ],
        ["future", []],
        ["\0\xff", []],
      ],
    );
    assert.deepEqual(warnings[0], {
      omitted: "header with a null value, header that is not an MQTT string, key that is not an MQTT string",
      record: "topic odd, partition 0, offset 0",
      total: 1,
    });
  });

  for (const [index, compression] of ["gzip", "snappy", "lz4", "zstd"].entries()) {
    test(`records pass through ${compression} unchanged, from the sink and from Kafka's own codec`, async ({
      connection,
    }) => {
      const server = await started.promise;
      const payloads = Array.from({ length: 300 }, (_, number) => `${number} ${"compressible ".repeat(200)}`);
      await server.createTopic(`kafka-${compression}`, 1, { "compression.type": compression });
      for (const [topic, given] of [
        [compression, { compression }],
        [`kafka-${compression}`, {}],
      ] as const) {
        const target = { topic: `'${topic}'` };
        await using opened = openWriter("kafka", { connection: { ...connection, ...given }, target });
        await opened.writer.write(batchOf(payloads, 1));
        // The attributes of the first batch name its codec.
        assert.equal(server.segment(topic).readInt16BE(21) & 7, index + 1);
        const { messages } = await consume(connection, topic, payloads.length);
        assert.deepEqual(
          messages.map(({ payload }) => payload.toString()),
          payloads,
        );
      }
    });
  }

  test("a topic that is forbidden, internal or invalid does not block other topics", async ({ secure }) => {
    const server = await started.promise;
    for (const topic of ["read-only", "a.b"]) await server.createTopic(topic, 1);
    await server.allowOnly("read-only", "DESCRIBE");
    await server.allowOnly("hidden", "ALTER_CONFIGS");
    await using opened = openWriter("kafka", { connection: secure?.connection ?? {}, target: { topic: "text" } });
    // Kafka does not create a_b, which collides with a.b in the names of metrics.
    const topics = ["a.b", "read-only", "hidden", "__consumer_offsets", "a_b", "a.b"];
    const { dead } = await opened.writer.write(batchOf(topics, 1));
    assert.deepEqual(
      dead.map(({ index }) => index),
      [1, 2, 3, 4],
    );
    assert.match(dead[0]?.reason ?? "", /^not authorized.*read-only$/);
    assert.deepEqual(await server.values("a.b"), ["a.b", "a.b"]);
  });
}

function testOauth(test: DeclareTest): void {
  const login = async (keys: Settings): Promise<Settings> => {
    return { brokers: [(await started.promise).oauthBroker], mechanism: "OAUTHBEARER", ...keys };
  };

  test("a sink and a source authenticate with a static token that is valid for years", async () => {
    const connection = await login({ oauth_token: unsignedToken("flow", Date.now() + 1e11) });
    await using opened = openWriter("kafka", { connection, target: { topic: "'static'" } });
    await opened.writer.write(batchOf(["one"], 1));
    assert.equal((await consume(connection, "static", 1)).messages[0]?.payload.toString(), "one");
  });

  test("pauses on a rejected token without quoting it, and resumes once the token file is replaced", async () => {
    const file = join(temporaryFolder("oauth"), "token");
    const expired = unsignedToken("flow", Date.now() - 60_000);
    writeFileSync(file, expired);
    const connection = await login({ oauth_token_file: file });
    await using opened = openWriter("kafka", { connection, target: { topic: "'file'" } });
    const writing = opened.writer.write(batchOf(["one"], 1));
    while (opened.updates.length === 0) await pollInterval();
    const error = "Kafka rejected the OAuth token: invalid or expired";
    assert.deepEqual(opened.updates, [{ state: "paused", error, nextTryMilliseconds: 60_000 }]);
    writeFileSync(file, `\uFEFF${unsignedToken("flow", Date.now() + 600_000)}\r\n`);
    opened.writer.tryNow();
    await writing;
    assert.deepEqual(await (await started.promise).values("file"), ["one"]);
  });

  test("renews a token from the token endpoint, and keeps writing after the first has expired", async () => {
    const expiries: number[] = [];
    await using endpoint = await startHttpServer(() => {
      const seconds = expiries.length === 0 ? 3 : 600;
      expiries.push(Date.now() + seconds * 1000);
      return {
        body: JSON.stringify({ access_token: unsignedToken("flow", expiries.at(-1) ?? 0), expires_in: seconds }),
      };
    });
    const client = { oauth_client_id: "a:b", oauth_client_secret: "s+t", oauth_scope: "kafka" };
    const connection = await login({ oauth_token_url: endpoint.url, ...client });
    await using opened = openWriter("kafka", { connection, target: { topic: "'renewed'" } });
    const sent: string[] = [];
    for (let isLast = false; !isLast;) {
      isLast = Date.now() > (expiries[0] ?? Infinity);
      sent.push(String(sent.length));
      await opened.writer.write(batchOf(sent.slice(-1), sent.length));
    }
    assert.deepEqual([...new Set(await (await started.promise).values("renewed"))], sent);
    const request = [`Basic ${btoa("a%3Ab:s%2Bt")}`, "grant_type=client_credentials&scope=kafka"];
    assert.deepEqual(
      endpoint.requests.slice(0, 2).map(({ headers, body }) => [headers.authorization, body]),
      [request, request],
    );
  });
}

driverContract(
  kafka,
  (port) => ({ brokers: [`127.0.0.1:${port}`] }),
  (test) => {
    test("a key selects the same partition as in Java's producer", async ({ connection }) => {
      const server = await started.promise;
      await server.createTopic("keyed", 3);
      await using opened = openWriter("kafka", { connection, target: { topic: "'keyed'", key: "payload.key" } });
      await opened.writer.write(
        batchOf(
          Object.keys(javaPartitions).map((key) => JSON.stringify({ key })),
          1,
        ),
      );
      const records = await server.records("keyed");
      assert.deepEqual(
        Object.fromEntries(records.map(({ key, partition }) => [String(key), partition])),
        javaPartitions,
      );
    });

    test("a key is null, JSON or bytes, and a null topic is a dead letter", async ({ connection }) => {
      const target = { topic: "payload.topic", key: String.raw`has(payload.key) ? payload.key : dyn(b"\xff\x00")` };
      await using opened = openWriter("kafka", { connection, target });
      const payloads = [null, { a: [1] }, 7, undefined].map((key) => JSON.stringify({ topic: "keys", key }));
      const { dead } = await opened.writer.write(batchOf([...payloads, '{"topic":null}'], 1));
      assert.deepEqual(
        dead.map(({ index }) => index),
        [4],
      );
      const records = await (await started.promise).records("keys");
      assert.deepEqual(
        records.map(({ key }) => key),
        [null, Buffer.from('{"a":[1]}'), Buffer.from("7"), Buffer.of(255, 0)],
      );
    });

    test("a flow from there has all records, also those that it was given before it ended", async (system) => {
      const there = new Set(await system.read());
      const read = new Set<number>();
      await readFlow(system, () => true);
      await readFlow(system, (numbers) => {
        for (const number of numbers) read.add(number);
        return read.size === there.size;
      });
      assert.deepEqual(read, there);
    });

    test("a batch above Kafka's request size is written once, without the message that never fits", async ({
      connection,
      read,
    }) => {
      const payloadOf = (number: number, bytes: number): string => JSON.stringify({ number, text: "x".repeat(bytes) });
      const payloads = Array.from({ length: 30 }, (_, index) =>
        payloadOf(2001 + index, index === 20 ? 1e6 + 1e5 : 1e5),
      );
      const opened = openWriter("kafka", { connection, target: { topic: "'readings'", key: "payload.number" } });
      const { dead } = await opened.writer.write(batchOf(payloads, 2001));
      await opened.writer.close();
      assert.deepEqual([dead.map(({ index }) => index), opened.updates], [[20], []]);
      const written = (await read()).filter((number) => number > 2000);
      assert.deepEqual(
        written,
        [...payloads.keys()].filter((index) => index !== 20).map((index) => 2001 + index),
      );
    });

    test("a rejected password is in no error, in any encoding", async ({ secure, target }) => {
      for (const mechanism of ["PLAIN", "SCRAM-SHA-256"]) {
        const connection = { ...secure?.connection, mechanism, password: "CANARY7-secret" };
        await using opened = openWriter("kafka", { connection, target });
        opened.writer.write(batchOf(["1"], 1)).catch(() => {});
        while (opened.updates.length === 0) await pollInterval();
        assert.equal(opened.updates[0]?.state, "paused");
        const reported = JSON.stringify(opened.updates);
        for (const form of [
          "CANARY7",
          btoa("CANARY7-s"),
          btoa("\0akasa\0CANAR"),
          Buffer.from("CANARY7").toString("hex"),
        ]) {
          assert.ok(!reported.includes(form), reported);
        }
      }
    });

    testRecords(test);
    testOauth(test);
  },
);
