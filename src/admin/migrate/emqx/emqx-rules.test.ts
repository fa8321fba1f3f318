import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { temporaryFolder } from "../../../../test/kit/mod.ts";
import { translateEmqxSql } from "./emqx-sql.ts";
import { FlowTrial, type FlowTrialMessage } from "../../../processing/flow/mod.ts";

const file = join(temporaryFolder("emqx-rules"), "flow.yaml");

/** Runs the translated rule on one message, which must not become a dead letter. Returns the output payloads. */
async function run(sql: string, payload: unknown, more: Partial<FlowTrialMessage> = {}): Promise<unknown[]> {
  const { filters, steps } = translateEmqxSql(sql);
  writeFileSync(file, JSON.stringify({ from: filters, steps, to: { topic: "'out'" } }));
  const trial = FlowTrial.open(file);
  const bytes = Buffer.from(typeof payload === "string" ? payload : JSON.stringify(payload));
  const properties = { contentType: "a", userProperties: [["foo", "a"]] } as const;
  const message = { topic: "t/7", payload: bytes, qos: 1, retain: true, properties, clientId: "c", at: 5250 } as const;
  const { rows, problem } = await trial.run({ ...message, ...more });
  trial.close();
  assert.equal(problem, null);
  return rows.map((row) => row["payload"]);
}

const full = { x: 3, s: "Abc", digits: "85", on: true, nothing: null, list: [{ x: 1 }, "a"], "odd key": { in: 2 } };

describe("an expression of an EMQX rule", () => {
  // The value for `full`, and the value for an empty payload.
  for (const [sql, ...expected] of [
    ["payload.x", 3, null],
    ["payload.x.y.z", null, null],
    ["payload.'odd key'.in", 2, null],
    ["payload.list[1].x", 1, null],
    ["payload.list[-1]", "a", null],
    ["payload.list[-3]", null, null],
    ["payload.x > 1", true, false],
    ["payload.x <> 1", true, false],
    ["payload.s != 'b'", true, false],
    ["not payload.x = 1", true, true],
    ["not payload.on", false, false],
    ["not (payload.y > 1 or payload.x > 5)", true, true],
    ["payload.y > 1 or qos = 1", true, true],
    ["payload.nothing > 1", false, false],
    ["payload.x = payload.y", false, true],
    ["payload.digits > 80 and payload.digits = 85 and payload.x = '3'", true, false],
    ["payload.x in (1, 3)", true, false],
    ["payload.x not in (1, 3)", false, true],
    ["is_null(payload.nothing)", false, true],
    ["is_null_var(payload.nothing)", true, true],
    ["is_not_null(payload.list[2])", true, false],
    ["payload.x is not null", true, false],
    ["(payload.x + 1) * 2 - (payload.x - 1)", 6, null],
    ["payload.x / 2", 1.5, null],
    ["payload.x / 3 = 1", true, false],
    ["-payload.x < -2", true, false],
    ["payload.x div 2 + payload.x mod 2", 2, null],
    ["payload.nothing * 2", null, null],
    ["'n' + payload.x", "n3", null],
    ["lower(concat(payload.s, payload.x, qos))", "abc31", null],
    ["substr(payload.s, 1, 9)", "bc", null],
    ["round(payload.x / 2) + strlen(payload.s) + length(payload.list)", 7, null],
    ["contains('a', payload.list)", true, false],
    ["regex_match(payload.s, '^A')", true, null],
    ["coalesce(payload.x, 0)", 3, 0],
    ["coalesce(payload.y, payload.x * 2)", 6, null],
    ["map_get('x', payload, 9)", 3, 9],
    ["last(payload.list)", "a", null],
    ["nth(payload.x - 1, payload.list)", "a", null],
    ["nth(2, tokens(topic, '/'))", "7", "7"],
    ["nth(3, tokens(topic, '/'))", null, null],
    ["last(tokens(topic, '/')) = 7", true, true],
    ["case when payload.x > 1 then 'high' else 0 end", "high", 0],
    ["case when payload.x > 5 then 1 when payload.on then payload.s end", "Abc", null],
    ["case payload.x when 1 then 'a' when 3 then 'b' else 'c' end", "b", "c"],
    ["topic =~ 't/+/#' and flags.retain = true", true, true],
    ["pub_props.'User-Property'.foo = pub_props.'Content-Type'", true, true],
    ["pub_props.'Response-Topic'", null, null],
    ["timestamp", 5250, 5250],
    ["timestamp div 1000", 5, 5],
    ["json_decode(payload)", full, {}],
    [`map_get('a', json_decode('{"a":1}'))`, 1, 1],
  ] as const) {
    it(`has EMQX's result, also for missing fields: ${sql}`, async () => {
      for (const [index, payload] of [full, {}].entries()) {
        const value = expected[index];
        assert.deepEqual(await run(`SELECT ${sql} AS v FROM "t/#"`, payload), [{ v: value }]);
        if (typeof value !== "boolean") continue;
        assert.equal((await run(`SELECT * FROM "t/#" WHERE ${sql}`, payload)).length, Number(value));
      }
    });
  }
});

describe("a translated SELECT", () => {
  it("has the user name, which is missing for an anonymous client", async () => {
    const sql = `SELECT username, username != 'guest' AS known FROM "t/#"`;
    assert.deepEqual(await run(sql, {}, { userName: "ada" }), [{ username: "ada", known: true }]);
    assert.deepEqual(await run(sql, {}), [{ username: null, known: false }]);
  });

  it("treats the payload as a string unless a member is read", async () => {
    assert.deepEqual(await run(`SELECT payload FROM "t/#" WHERE payload = 'ON'`, "ON"), [{ payload: "ON" }]);
    assert.deepEqual(await run('SELECT payload AS p, p.x AS x FROM "t/#"', { x: 1 }), [{ p: '{"x":1}', x: 1 }]);
  });

  it("may refer to its aliases", async () => {
    const sql = 'SELECT payload.a + payload.b AS sum FROM "t/#" WHERE sum * 2 > 7';
    assert.deepEqual(await run(sql, { a: 1, b: 3 }), [{ sum: 4 }]);
    assert.deepEqual(await run(sql, { a: 1 }), []);
  });

  it("does not let a payload key hide a field", async () => {
    const sql = `SELECT payload.username FROM "t/#" WHERE username = 'admin'`;
    assert.deepEqual(await run(sql, { username: "admin" }, { userName: "guest" }), []);
  });

  it("may add to all fields, or build a new payload", async () => {
    const all = { id: 1, clientid: "c", username: null, topic: "t/7", qos: 1, payload: '{"x":2}', timestamp: 5250 };
    assert.deepEqual(await run('SELECT *, payload.x * 2 AS double FROM "t/#"', { x: 2 }), [{ ...all, double: 4 }]);
    const sql = 'SELECT payload.a.x AS payload.x, clientid AS payload.car FROM "t/#" WHERE payload.x > 1';
    assert.deepEqual(await run(sql, { a: { x: 2 } }), [{ x: 2, car: "c" }]);
  });
});

describe("a translated FOREACH", () => {
  const sensors = [{ name: "a", idx: 0 }, { name: "b", idx: 1 }, { idx: 2 }, { name: "d" }, 5];

  it("filters elements with INCASE and shapes them with DO", async () => {
    const sql = `FOREACH payload.site AS site, payload.sensors AS e DO clientid, site, upper(e.name) AS name, e.idx
      INCASE e.idx >= 1 FROM "t/#" WHERE length(e) > 1`;
    assert.deepEqual(await run(sql, { site: "north", sensors }), [
      { clientid: "c", site: "north", name: "B", idx: 1 },
      { clientid: "c", site: "north", name: null, idx: 2 },
    ]);
    assert.deepEqual(await run(sql, { sensors: sensors.slice(1, 2) }), []);
  });

  it("names the element item by default, and selects all fields without DO", async () => {
    const rows = await run('FOREACH payload.l INCASE item > 1 FROM "t/#"', { l: [1, 2] });
    assert.partialDeepStrictEqual(rows, [{ item: 2, clientid: "c", payload: { l: [1, 2] } }]);
    assert.equal(rows.length, 1);
  });

  it("iterates over a payload that is a list, and over a computed list", async () => {
    assert.deepEqual(await run('FOREACH json_decode(payload) DO item FROM "t/#"', [1]), [{ item: 1 }]);
    assert.deepEqual(await run(`FOREACH tokens(topic, '/') AS p DO p FROM "t/#"`, "ON"), [{ p: "t" }, { p: "7" }]);
  });

  it("yields nothing for a value that is missing or is not a list", async () => {
    for (const payload of [{}, { l: null }, { l: { a: 1 } }, { l: 5 }, { l: [] }]) {
      assert.deepEqual(await run('FOREACH payload.l DO item FROM "t/#"', payload), []);
    }
  });
});

describe("a translated rule for events", () => {
  const client = { address: "10.0.0.1:5000", protocolVersion: 4, node: "n", connectedAt: 1000 };
  const connected = {
    ...client,
    event: "client_connected",
    keepAliveSeconds: 60,
    sessionExpirySeconds: 0,
    cleanStart: true,
  };
  const disconnected = {
    ...client,
    event: "client_disconnected",
    disconnectedAt: 5000,
    reason: "normal",
    nextCleanStart: null,
  };
  const runOn = (sql: string, event: Readonly<Record<string, unknown>>): Promise<unknown[]> =>
    run(sql, event, { topic: `$events/${String(event["event"])}`, userName: "ada" });

  it("has EMQX's field names", async () => {
    assert.deepEqual(await runOn('SELECT * FROM "$events/client/connected" WHERE clean_start = true', connected), [
      {
        clientid: "c",
        username: "ada",
        timestamp: 5250,
        event: "client.connected",
        node: "n",
        peername: "10.0.0.1:5000",
        proto_name: "MQTT",
        proto_ver: 4,
        connected_at: 1000,
        keepalive: 60,
        clean_start: true,
        expiry_interval: 0,
      },
    ]);
  });

  it("treats the fields of another event as missing", async () => {
    const sql = `SELECT reason, keepalive, disconnected_at - connected_at AS ms
      FROM "$events/client_connected", "$events/client_disconnected"`;
    assert.deepEqual(await runOn(sql, connected), [{ reason: null, keepalive: 60, ms: null }]);
    assert.deepEqual(await runOn(sql, disconnected), [{ reason: "normal", keepalive: null, ms: 4000 }]);
  });

  it("has EMQX's disconnect reasons", async () => {
    for (const [reason, nextCleanStart, expected] of [
      ["connection_lost", null, "tcp_closed"],
      ["keep_alive_timeout", null, "keepalive_timeout"],
      ["taken_over", true, "discarded"],
      ["taken_over", false, "takenover"],
      ["kicked", null, "kicked"],
    ] as const) {
      const sql = `SELECT reason FROM "$events/client_disconnected" WHERE reason = '${expected}'`;
      assert.deepEqual(await runOn(sql, { ...disconnected, reason, nextCleanStart }), [{ reason: expected }]);
    }
  });
});
