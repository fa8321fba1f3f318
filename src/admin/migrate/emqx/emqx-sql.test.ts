import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { translateEmqxSql } from "./emqx-sql.ts";

// src/processing/flow/steps/emqx-rules.test.ts runs translated rules on messages.
describe("a rule in the SQL of EMQX", () => {
  it("becomes filters, a condition and a selection", () => {
    const sql = `SELECT payload.temp as t, clientid -- comment
      FROM "plant/+/reading", 'other/#' WHERE payload.temp > 80 and (clientid = 'ann' or qos <> 0)`;
    assert.deepEqual(translateEmqxSql(sql), {
      filters: ["plant/+/reading", "other/#"],
      steps: [
        {
          where: 'payload.?temp.orValue(null) != null && double(payload.temp) > 80 && (clientId == "ann" || qos != 0)',
        },
        { select: { t: "payload.?temp.orValue(null)", clientid: "clientId" } },
      ],
      notes: [],
    });
  });

  it("may use either spelling of an event", () => {
    const { filters } = translateEmqxSql(
      'SELECT clientid FROM "$events/client/connected", "$events/client_disconnected"',
    );
    assert.deepEqual(filters, ["$events/client_connected", "$events/client_disconnected"]);
  });

  it("has a note that lists the fields of *", () => {
    assert.match(translateEmqxSql('SELECT * FROM "$events/client_connected"').notes.join(), /only clientid, username/);
  });

  for (const [sql, reason] of [
    ['SELECT * FROM "$events/message_dropped"', /^\$events\/message_dropped has no equivalent/],
    ['SELECT * FROM "$events/#"', /has no equivalent; the supported events are/],
    ['SELECT * FROM "$bridges/mqtt:a"', /has no equivalent/],
    ['SELECT * FROM "$events/client_connected", "t"', /^events together with message topics/],
    ['SELECT sockname FROM "$events/client_connected"', /^unknown field sockname/],
    ['SELECT payload.x FROM "$events/client_connected"', /^unknown field payload\.x/],
    ['FOREACH payload.l AS e DO item FROM "t"', /^unknown field item/],
    ['FOREACH payload.l DO item.x AS y INCASE y > 1 FROM "t"', /^unknown field y/],
    ['FOREACH payload.l FROM "t" WHERE item > 1', /^unknown field item/],
    ['SELECT sqrt(payload.x) FROM "t"', /^the function sqrt\(\) has no equivalent/],
    [`SELECT now_timestamp('nanosecond') FROM "t"`, /has no equivalent/],
    ['SELECT qos, payload.x as payload.y FROM "t"', /^AS payload\.y together with other fields has no equivalent/],
    [`SELECT split(topic, '/', 'notrim') FROM "t"`, /^split\(\) with 3 parameters has no equivalent/],
    ['SELECT lower() FROM "t"', /^lower\(\) with 0 parameters has no equivalent/],
    ['SELECT peerhost FROM "t"', /^unknown field peerhost/],
    ['SELECT temperature FROM "t"', /, or payload\.temperature$/],
    ["SELECT * FROM t", /^expected FROM with a topic filter in quotes/],
    ['SELECT * FROM "t" WHERE payload.x ~ 1', /syntax error at: ~ 1/],
    ["", /^expected SELECT, got the end/],
  ] as const) {
    it(`is rejected with the reason: ${sql}`, () => {
      assert.throws(() => translateEmqxSql(sql), { name: "TranslationError", message: reason });
    });
  }
});
