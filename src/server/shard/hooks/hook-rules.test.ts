import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { type Logger, silentLogger } from "../../../foundation/base/mod.ts";
import { loadConfig } from "../../../foundation/config/mod.ts";
import { type Hooks, noRuleCounts } from "../../../mqtt/hooks/mod.ts";
import { loadHookModules, rule, type RuleOptions } from "../../../processing/builtins/mod.ts";
import { countingModule } from "../../../../test/fixtures/rules/counting-module.ts";
import { textModule } from "../../../../test/fixtures/rules/text-module.ts";
import { type AckPacket, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { temporaryFolder } from "../../../../test/kit/temporary-folder.ts";
import { MemoryBroker } from "../../../../test/fixtures/shard/memory-broker.ts";
import type { MemoryClient } from "../../../../test/fixtures/shard/memory-client.ts";

type Test = { after(run: () => Promise<void>): void };

interface Played {
  readonly broker: MemoryBroker;
  readonly publisher: MemoryClient;
  readonly subscriber: MemoryClient;
}

async function brokerWith(t: Test, options: RuleOptions, logger: Logger = silentLogger): Promise<Played> {
  const hooks = await rule(options);
  const broker = new MemoryBroker({}, { hooks, logger });
  await hooks.start?.(broker.actions);
  t.after(async () => {
    await hooks.stop?.();
    await broker[Symbol.asyncDispose]();
  });
  const [publisher, subscriber] = [broker.stream(), broker.stream()];
  publisher.connect("p");
  subscriber.connect("s");
  subscriber.subscribe("#");
  await broker.settled();
  for (const client of [publisher, subscriber]) client.take();
  return { broker, publisher, subscriber };
}

/** Publishes with QoS 1; answers what the publisher and the subscriber got. */
async function sent(played: Played, topic: string, payload: string): Promise<{ ack: AckPacket; got: string[] }> {
  const { broker, publisher, subscriber } = played;
  publisher.publish(topic, payload, { qos: 1 });
  await broker.settled();
  const ack = publisher.take().find((packet): packet is AckPacket => packet.type === "puback");
  const got = subscriber.take().flatMap((packet) => {
    if (packet.type !== "publish") return [];
    const properties = (packet.properties.userProperties ?? []).map(([name, value]) => ` ${name}=${value}`);
    return [`${packet.topic} ${Buffer.from(packet.payload).toString()}${properties.join("")}`];
  });
  return { ack: ack ?? assert.fail("no PUBACK"), got };
}

describe("akasa:rule", () => {
  it("refuses what does not fit, with its reason, also what is no JSON", async (t) => {
    const options = { filter: "plant/+", refuse_unless: "payload.celsius < 100", reason: "too hot", reason_code: 0x99 };
    const played = await brokerWith(t, options);
    for (const payload of ['{"celsius":101}', "{}", "no JSON"]) {
      const { ack, got } = await sent(played, "plant/1", payload);
      assert.deepEqual([ack.reasonCode, ack.properties.reasonString, got], [0x99, "too hot", []]);
    }
    assert.deepEqual((await sent(played, "plant/1", '{"celsius":99}')).got, ['plant/1 {"celsius":99}']);
    assert.deepEqual((await sent(played, "other", "no JSON")).got, ["other no JSON"]);
    const counts = { ...noRuleCounts(), passed: 1, refused: 3, failed: 2 };
    assert.deepEqual(played.broker.hooks.statistics.rules, { "plant/+": counts });
  });

  it("leaves the other numbers of a payload unchanged when it sets a key", async (t) => {
    const played = await brokerWith(t, { set: { copy: "payload.serial" } });
    const members = '"serial":1767225600123456789,"more":[21.0,-0,1e400,{"pi":3.14159265358979323846}]';
    assert.deepEqual((await sent(played, "a", `{${members}}`)).got, [`a {${members},"copy":1767225600123456789}`]);
  });

  it("rejects id, which only messages in flows have", async () => {
    await assert.rejects(async () => rule({ set: { number: "id" } }), /id is not available .* payload\.id/);
  });

  it("drops unwanted messages, and the publisher gets a success code", async (t) => {
    const played = await brokerWith(t, { drop_unless: "payload.n % 2 == 0" });
    const { ack, got } = await sent(played, "a", '{"n":1}');
    assert.deepEqual([ack.reasonCode, got], [ReasonCode.success, []]);
    assert.deepEqual((await sent(played, "a", '{"n":2}')).got, ['a {"n":2}']);
  });

  it("makes a new payload, topic and User Properties of a message", async (t) => {
    const played = await brokerWith(t, {
      select: { machine: "levels[1]", fahrenheit: "payload.celsius * 1.8 + 32" },
      topic: "'out/' + clientId",
      user_properties: { from: "topic", n: 1 },
    });
    const { got } = await sent(played, "plant/7", '{"celsius":100}');
    assert.deepEqual(got, ['out/p {"machine":"7","fahrenheit":212} from=plant/7 n=1']);
  });

  it("adds to a payload, only if its condition is true", async (t) => {
    const played = await brokerWith(t, { where: "payload.celsius > 80", set: { alarm: true } });
    assert.deepEqual((await sent(played, "a", '{"celsius":81}')).got, ['a {"celsius":81,"alarm":true}']);
    assert.deepEqual((await sent(played, "a", '{"celsius":80}')).got, ['a {"celsius":80}']);
    assert.deepEqual((await sent(played, "a", "[1]")).got, ["a [1]"]);
  });

  for (const [onError, code, received] of [
    ["refuse", ReasonCode.implementationSpecificError, []],
    ["drop", ReasonCode.success, []],
    ["pass", ReasonCode.success, ["a {}"]],
  ] as const) {
    it(`with on_error ${onError} leaves nothing half changed`, async (t) => {
      const played = await brokerWith(t, { topic: "'b'", select: "payload.missing", on_error: onError });
      const { ack, got } = await sent(played, "a", "{}");
      assert.deepEqual([ack.reasonCode, got], [code, received]);
    });
  }

  it("applies to other topics as soon as the filter in its file changes", async (t) => {
    const file = join(temporaryFolder("rules"), "limit.yaml");
    let heard: () => void = () => {};
    writeFileSync(file, "filter: a\ndrop_unless: false\n");
    const played = await brokerWith(t, { file }, { ...silentLogger, info: () => heard() });
    const got = async (): Promise<string[]> => [
      ...(await sent(played, "a", "1")).got,
      ...(await sent(played, "b", "2")).got,
    ];
    assert.deepEqual(await got(), ["b 2"]);
    const changed = new Promise<void>((resolve) => (heard = resolve));
    writeFileSync(file, "filter: b\ndrop_unless: false\n# another length\n");
    await played.broker.advance(1);
    await changed;
    assert.deepEqual(await got(), ["a 1"]);
  });

  it("leaves the properties of a message whose payload it changes", async (t) => {
    const played = await brokerWith(t, { set: { n: 1 } });
    const { broker, publisher, subscriber } = played;
    const properties = { contentType: "json", messageExpiryInterval: 60, userProperties: [["a", "b"] as const] };
    publisher.publish("t", "{}", { qos: 1, properties });
    await broker.settled();
    const [message] = subscriber.take();
    assert.ok(message?.type === "publish");
    assert.deepEqual([Buffer.from(message.payload).toString(), message.properties], ['{"n":1}', properties]);
  });

  it("refuses a topic with a wildcard and one of the server's", async (t) => {
    const played = await brokerWith(t, { topic: "payload.to" });
    for (const to of ["a/#", "$SYS/broker"]) {
      const { ack, got } = await sent(played, "a", JSON.stringify({ to }));
      assert.ok(ack.reasonCode >= 0x80);
      assert.deepEqual(got, []);
    }
  });

  it("gives up a message whose payload it goes through for too long", async (t) => {
    const problems: unknown[] = [];
    const warn = (_line: string, fields?: object): void => void problems.push(fields);
    const options = { name: "all", refuse_unless: "payload.a.all(x, !(x in payload.b))" };
    const played = await brokerWith(t, options, { ...silentLogger, warn });
    const listsOf = (count: number): string => JSON.stringify({ a: Array(count).fill(1), b: Array(count).fill(2) });
    assert.equal((await sent(played, "t", listsOf(1000))).ack.reasonCode, ReasonCode.success);
    assert.equal((await sent(played, "t", listsOf(20_000))).ack.reasonCode, ReasonCode.implementationSpecificError);
    const problem = "the expression needs more than 5242880 steps; simplify it or, in a rule, raise max_text_bytes";
    assert.deepEqual(problems, [{ rule: "all", problem, restrictedDetail: problem }]);
  });

  for (const [options, remaining] of [
    [{ refuse_unless: "(retain && size == 0) || (payload.celsius > -50 && payload.celsius < 500)" }, 0],
    [{ decode: "json", drop_unless: "(retain && size == 0) || has(payload.celsius)" }, 0],
    [{ refuse_unless: "payload.celsius == 20" }, 1],
    [{ decode: "json", drop_unless: "has(payload.celsius)" }, 1],
    [{ decode: "json", where: "payload.celsius != 20", refuse_unless: "false" }, 1],
    [{ set: { checked: true }, topic: "'out/' + topic" }, 0],
    [{ refuse_unless: "payload.celsius < 500 && clientId == 'p'" }, 1],
    [{ refuse_unless: "size > 0 && payload.celsius < 500" }, 1],
  ] as const) {
    it(`${remaining === 0 ? "allows" : "refuses"} clearing a retained message: ${JSON.stringify(options)}`, async (t) => {
      const played = await brokerWith(t, options);
      const { broker, publisher } = played;
      assert.deepEqual((await sent(played, "a", "")).got, []);
      publisher.publish("a", '{"celsius":20}', { retain: true });
      await broker.settled();
      const other = broker.stream();
      other.connect("other");
      other.publish("a", "", { qos: 1, retain: true });
      other.subscribe("#");
      await broker.settled();
      assert.equal(other.take().filter(({ type }) => type === "publish").length, remaining);
    });
  }

  it("is loaded from a configuration", async () => {
    const options = { filter: "a", refuse_unless: "payload.x > 1" };
    const [loaded] = await loadHookModules([{ module: "akasa:rule", options, from: "." }], "rules");
    assert.equal(typeof loaded?.hooks.beforePublish, "function");
  });

  it("reports the file and line of an error", async () => {
    const file = join(temporaryFolder("rules"), "akasa.yaml");
    const lines = ["hooks:", "  - akasa:presence", "  - module: akasa:rule", "    options:", "      filter: a"];
    for (const [line, told] of [
      [
        "refuse_unless: paylod.x > 1",
        /akasa\.yaml: line 6: hooks: akasa:rule: refuse_unless: Unknown variable: paylod/,
      ],
      ["select: { a: '1 +' }", /line 6: hooks: akasa:rule: select: a: .*column 4/],
      ["select: [1]", /select: expected a map of expressions/],
      ["were: 'true'", /line 6: .*unknown option were; expected one of name, file, filter, .*where/],
      ["qos: \"'1'\"", /line 6: .*qos: expected an expression that returns an integer, got string/],
      ["qos: 3", /line 6: .*qos: expected an integer from 0 to 2/],
      ["on_error: ignore", /on_error: expected refuse, drop or pass/],
    ] as const) {
      writeFileSync(file, [...lines, `      ${line}`].join("\n"));
      const { hooks } = loadConfig({ file, env: {} }).config;
      await assert.rejects(loadHookModules(hooks, "mistakes"), { code: "hook_invalid", message: told });
    }
  });
});

/** Looks at the first letter of the payload: d is dropped, r refused, l takes for ever, others get the topic x. */
function byLetter(): Uint8Array {
  const is = (letter: string, then: string): string =>
    `(if (i32.eq (local.get $letter) (i32.const ${letter.charCodeAt(0)})) (then ${then}))`;
  const answer = "(i64.or (i64.shl (i64.const 8192) (i64.const 32)) (i64.const 44))";
  return textModule({
    run: `(local $letter i32)
      (local.set $letter (i32.load8_u (i32.load offset=32 (local.get $at))))
      (i32.store (i32.const 8192) (i32.const 1))
      ${is("d", "(return (i64.const 0))")}
      ${is("p", "(return (i64.const -1))")}
      ${is("l", "(loop $again (br $again))")}
      ${is("r", `(i32.store (i32.const 8200) (i32.const 0x97000002)) (return ${answer})`)}
      (i32.store (i32.const 8200) (i32.const 1))
      (i32.store8 (i32.const 8300) (i32.const 120))
      (i32.store (i32.const 8204) (i32.const 8300))
      (i32.store (i32.const 8208) (i32.const 1))
      ${answer}`,
  });
}

/** Takes the first letter off the payload: what is left stands where the message was put, until the next one comes. */
function cutting(room: number): Uint8Array {
  return textModule({
    alloc: `i32.const ${room}`,
    run: `(i32.store (i32.const 8192) (i32.const 1))
      (i32.store8 (i32.const 8200) (i32.const 1))
      (i32.store (i32.const 8212) (i32.add (i32.load offset=32 (local.get $at)) (i32.const 1)))
      (i32.store (i32.const 8216) (i32.sub (i32.load offset=36 (local.get $at)) (i32.const 1)))
      (i64.or (i64.shl (i64.const 8192) (i64.const 32)) (i64.const 44))`,
  });
}

describe("akasa:rule with a WebAssembly module", () => {
  function moduleFile(bytes: Uint8Array): string {
    const file = join(temporaryFolder("rules"), "guard.wasm");
    writeFileSync(file, bytes);
    return file;
  }

  it("does with each message what the module says", async (t) => {
    const played = await brokerWith(t, { wasm: moduleFile(byLetter()), reason: "no" });
    assert.deepEqual((await sent(played, "a", "pass")).got, ["a pass"]);
    assert.deepEqual((await sent(played, "a", "change")).got, ["x change"]);
    assert.deepEqual((await sent(played, "a", "drop")).got, []);
    const { ack } = await sent(played, "a", "refuse");
    assert.deepEqual([ack.reasonCode, ack.properties.reasonString], [0x97, "no"]);
  });

  it("continues after a failure, and disables a module for a minute after ten failures", async (t) => {
    const played = await brokerWith(t, { wasm: moduleFile(byLetter()), on_error: "pass" });
    for (let count = 0; count < 9; count++) assert.deepEqual((await sent(played, "a", "loop")).got, ["a loop"]);
    assert.deepEqual((await sent(played, "a", "change")).got, ["x change"]);
    await sent(played, "a", "loop");
    assert.deepEqual((await sent(played, "a", "change")).got, ["a change"]);
    await played.broker.advance(60);
    assert.deepEqual((await sent(played, "a", "change")).got, ["x change"]);
    const counts = { ...noRuleCounts(), passed: 11, changed: 2, failed: 10, skipped: 1 };
    assert.deepEqual(played.broker.hooks.statistics.rules, { guard: counts });
  });

  it("keeps running for other clients when one client's messages fail", async (t) => {
    const played = await brokerWith(t, { wasm: moduleFile(byLetter()) });
    for (let count = 0; count < 12; count++) await sent(played, "a", "loop");
    const publisher = played.broker.stream();
    publisher.connect("other");
    assert.deepEqual((await sent({ ...played, publisher }, "a", "change")).got, ["x change"]);
  });

  it("gets more fuel for a larger message, unless fuel is configured", async (t) => {
    const run = `(local $left i32)
      (local.set $left (i32.load offset=36 (local.get $at)))
      (loop $again (br_if $again (local.tee $left (i32.sub (local.get $left) (i32.const 1)))))
      (i64.const -1)`;
    const wasm = moduleFile(textModule({ run }));
    const large = "x".repeat(40_000);
    assert.equal((await sent(await brokerWith(t, { wasm }), "a", large)).got.length, 1);
    assert.equal((await sent(await brokerWith(t, { wasm, fuel: 100_000 }), "a", large)).got.length, 0);
  });

  it("is called again immediately when a disabled module is replaced", async (t) => {
    const file = moduleFile(byLetter());
    let heard: () => void = () => {};
    const played = await brokerWith(t, { wasm: file, on_error: "pass" }, { ...silentLogger, info: () => heard() });
    for (let count = 0; count < 10; count++) await sent(played, "a", "loop");
    assert.deepEqual((await sent(played, "a", "change")).got, ["a change"]);
    const replaced = new Promise<void>((resolve) => (heard = resolve));
    writeFileSync(file, countingModule("b"));
    await played.broker.advance(1);
    await replaced;
    assert.deepEqual((await sent(played, "a", "change")).got, ["b1 change"]);
  });

  it("is not switched off by messages that are too large for its memory", async (t) => {
    const played = await brokerWith(t, { wasm: moduleFile(byLetter()), on_error: "pass" });
    const large = "c".repeat(70_000);
    for (let count = 0; count < 10; count++) assert.deepEqual((await sent(played, "a", large)).got, [`a ${large}`]);
    assert.deepEqual((await sent(played, "a", "change")).got, ["x change"]);
  });

  it("takes a new version of the file with the state of the old one, and keeps the old one for a bad file", async (t) => {
    const file = moduleFile(countingModule("a"));
    let heard: (line: string) => void = () => {};
    const tell = (line: string): void => heard(line);
    const played = await brokerWith(t, { wasm: file }, { ...silentLogger, info: tell, error: tell });
    const replace = async (bytes: Uint8Array): Promise<string> => {
      const line = new Promise<string>((resolve) => (heard = resolve));
      writeFileSync(file, bytes);
      await played.broker.advance(1);
      return line;
    };
    assert.deepEqual((await sent(played, "t", "")).got, ["a1 "]);
    assert.equal(await replace(countingModule("b")), "rule module reloaded");
    assert.deepEqual((await sent(played, "t", "")).got, ["b2 "]);
    assert.match(await replace(Buffer.from("half a module")), /reload failed; keeping the previous contents/);
    assert.deepEqual((await sent(played, "t", "")).got, ["b3 "]);
  });

  it("loses, doubles and reorders nothing while it is replaced a hundred times under load", async (t) => {
    const file = moduleFile(countingModule("A"));
    let replaced = 0;
    const logger = { ...silentLogger, info: () => void replaced++ };
    const { broker, publisher, subscriber } = await brokerWith(t, { wasm: file }, logger);
    const got: string[] = [];
    let count = 0;
    for (let version = 1; version <= 100; version++) {
      // Letters differ from one version to the next.
      writeFileSync(file, countingModule(String.fromCharCode(65 + (version % 26))));
      broker.clock.advance(1000);
      while (replaced < version) {
        for (let index = 0; index < 5; index++) publisher.publish("t", String(++count), { qos: 1 });
        await broker.settled();
        for (const packet of subscriber.take()) {
          if (packet.type === "publish") got.push(`${packet.topic.slice(1)} ${Buffer.from(packet.payload).toString()}`);
        }
      }
    }
    // The last digit is the module's own count, which each version hands over to the next.
    const expected = Array.from({ length: count }, (_, index) => `${(index + 1) % 10} ${index + 1}`);
    assert.deepEqual(got, expected);
  });

  it("runs a shadow module on the same messages, and reports the differences", async (t) => {
    const [wasm, shadow] = [moduleFile(byLetter()), moduleFile(textModule({}))];
    const lines: string[] = [];
    const info = (line: string, fields?: object): void => void lines.push(`${line} ${JSON.stringify(fields)}`);
    const played = await brokerWith(t, { wasm, shadow }, { ...silentLogger, info });
    assert.deepEqual((await sent(played, "a", "pass")).got, ["a pass"]);
    assert.deepEqual((await sent(played, "a", "drop")).got, []);
    const counts = { ...noRuleCounts(), passed: 1, dropped: 1, shadowEqual: 1, shadowDifferent: 1 };
    assert.deepEqual(played.broker.hooks.statistics.rules, { guard: counts });
    assert.match(lines[0] ?? "", /result differs.*"live":"dropped","shadow":"passed"/);
  });

  it("does not count the time of a comparison for the module in use", async (t) => {
    const [wasm, shadow] = [moduleFile(byLetter()), moduleFile(textModule({}))];
    let telling = 0;
    const info = (): void => played.broker.clock.advance((telling = 7));
    const played = await brokerWith(t, { wasm, shadow }, { ...silentLogger, info });
    // One message in 64 is timed; this one is the first of which the modules make something different.
    for (let count = 1; count < 64; count++) await sent(played, "a", "pass");
    await sent(played, "a", "drop");
    assert.equal(telling, 7);
    const { timed, timedMilliseconds } = played.broker.hooks.statistics.rules["guard"] ?? noRuleCounts();
    assert.deepEqual([timed, timedMilliseconds], [1, 0]);
  });

  it("finds no difference in payloads that both modules have written, each at its own address", async (t) => {
    const [wasm, shadow] = [moduleFile(cutting(1024)), moduleFile(cutting(2048))];
    const played = await brokerWith(t, { wasm, shadow });
    assert.deepEqual((await sent(played, "a", "12")).got, ["a 2"]);
    const counts = { ...noRuleCounts(), changed: 1, shadowEqual: 1 };
    assert.deepEqual(played.broker.hooks.statistics.rules, { guard: counts });
  });

  for (const [order, place] of [
    ["behind", 1],
    ["in front of", 0],
  ] as const) {
    it(`gives each message its own payload, even if a hook ${order} it waits`, async (t) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      const waiting: Hooks = { beforePublish: () => promise };
      const hooks: Hooks[] = [await rule({ wasm: moduleFile(cutting(1024)) })];
      hooks.splice(place, 0, waiting);
      const broker = new MemoryBroker({}, { hooks });
      t.after(() => broker[Symbol.asyncDispose]());
      const [subscriber, ...publishers] = ["s", "1", "2"].map((name) => {
        const client = broker.stream();
        client.connect(name);
        return client;
      });
      subscriber?.subscribe("#");
      await broker.settled();
      subscriber?.take();
      for (const [index, publisher] of publishers.entries()) publisher.publish("a", `-${index}`);
      await broker.settled();
      resolve();
      await broker.settled();
      assert.deepEqual(subscriber?.words().toSorted(), ["0 qos0", "1 qos0"]);
    });
  }

  it("is refused if the module cannot be used, with the reason", async () => {
    const wasm = moduleFile(textModule({ more: '(import "env" "fetch" (func))' }));
    await assert.rejects(rule({ wasm }), { message: /guard\.wasm imports the function env\.fetch, which the host/ });
    await assert.rejects(rule({ wasm: "none.wasm" }), { message: /none\.wasm.*there is no such file/ });
    await assert.rejects(rule({ wasm, select: 1 }), { message: /^select: cannot be combined with wasm/ });
  });
});
