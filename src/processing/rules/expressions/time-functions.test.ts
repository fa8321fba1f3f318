import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { Expressions } from "./expressions.ts";
import { MessageNames } from "./message-names.ts";
import { plainValue } from "./plain-value.ts";

const expressions = new Expressions();
const message = {
  topic: "a",
  payload: Buffer.alloc(0),
  payloadBytes: 0,
  retain: false,
  properties: {},
  publisherId: "",
};

function evaluate(expression: string, time = "2026-01-01T00:00:00Z"): unknown {
  const names = new MessageNames({ ...message, qos: 0 }, { at: Date.parse(time) });
  return plainValue(expressions.compile(expression).evaluate(names));
}

const getters = "FullYear Month Date DayOfMonth DayOfWeek DayOfYear Hours Minutes Seconds Milliseconds".split(" ");

for (const host of ["UTC", "Europe/Berlin", "America/New_York", "Australia/Lord_Howe"]) {
  describe(`time functions on a host in ${host}`, () => {
    const original = process.env["TZ"];
    before(() => void (process.env["TZ"] = host));
    after(() => {
      if (original === undefined) delete process.env["TZ"];
      else process.env["TZ"] = original;
    });

    it("return the fields of a time, even if the host's clock has a gap", () => {
      for (const [time, zone, fields] of [
        ["2026-03-29T02:30:01.002Z", "", [2026, 2, 29, 28, 0, 87, 2, 30, 1, 2]],
        ["2026-03-29T02:30:01.002Z", "'UTC'", [2026, 2, 29, 28, 0, 87, 2, 30, 1, 2]],
        ["2026-03-08T01:30:00Z", "'Europe/Berlin'", [2026, 2, 8, 7, 0, 66, 2, 30, 0, 0]],
        ["2026-03-29T01:00:00Z", "'Europe/Berlin'", [2026, 2, 29, 28, 0, 87, 3, 0, 0, 0]],
        ["2026-10-25T01:30:00Z", "'Europe/Berlin'", [2026, 9, 25, 24, 0, 297, 2, 30, 0, 0]],
        ["2026-07-01T00:00:00Z", "", [2026, 6, 1, 0, 3, 181, 0, 0, 0, 0]],
        ["2024-12-31T18:15:00Z", "'Asia/Kathmandu'", [2025, 0, 1, 0, 3, 0, 0, 0, 0, 0]],
        ["2025-01-01T03:00:00Z", "'-03:30'", [2024, 11, 31, 30, 2, 365, 23, 30, 0, 0]],
        ["0050-01-01T00:00:00Z", "'Europe/Berlin'", [50, 0, 1, 0, 6, 0, 0, 53, 28, 0]],
      ] as const) {
        const list = getters.map((name) => `at.get${name}(${zone})`).join(", ");
        assert.deepEqual(evaluate(`[${list}]`, time), fields, `${time} ${zone}`);
      }
    });

    it("parse a time without a zone as UTC", () => {
      for (const text of [
        "2026-03-29T02:30:00.000",
        "2026-03-29 02:30:00",
        "2026-03-29T04:30:00.000000000+02:00",
        "2026-03-28t21:30:00-0500",
        "2026/03/29 02:30:00.000",
        "March 29, 2026 02:30:00",
        "Sun, 29 Mar 2026 02:30:00 GMT",
        "29 Mar 2026 04:30:00 +0200",
        "Mar 29, 2026 2:30:00 AM",
        "Mar 29, 2026 8:00 AM +530",
        "Sat Mar 28 21:30:00 EST 2026",
      ]) {
        assert.equal(evaluate(`string(timestamp('${text}'))`), "2026-03-29T02:30:00.000Z", text);
      }
    });

    it("convert and add times across a clock change", () => {
      const expression = "[int(at), timestamp(int(at)) + duration('24h'), dyn(duration('90m')).getHours()]";
      assert.deepEqual(evaluate(expression, "2026-03-28T12:00:00Z"), [1_774_699_200, "2026-03-29T12:00:00.000Z", 1]);
    });
  });
}

describe("time functions", () => {
  const syntaxes = [
    "$day $name $year $time GMT",
    "$day $name $year $time +0100",
    "$day-$name-$year $time -03:30",
    "$name $day, $year $time",
    "$name $day $time EST $year",
    "$name $day $year $time GMT+1",
    "$year/$month/$day $time UTC",
    "$year-$month-$dayT$timeZ",
  ];

  /** Returns the functions and texts that give a result. */
  function accepted(date: string, time: string): string[] {
    const [year = "", month = "", day = ""] = date.split("-");
    const fields: Record<string, string> = { year, month, day, time, name: month === "02" ? "Feb" : "Apr" };
    const fill = (syntax: string) => syntax.replaceAll(/\$([a-z]+)/g, (_, name: string) => fields[name] ?? "");
    return [
      ...syntaxes.map((syntax) => `timestamp('${fill(syntax)}')`),
      `time('${date}T${time}Z')`,
      `time('${fill("$year$month$dayT$timeZ").replaceAll(":", "")}')`,
      `time('${fill("$day $name $year $time")}', {'format': '%d %b %Y %T', 'zone': 'UTC'})`,
    ].filter((expression) => {
      try {
        return evaluate(expression) !== null;
      } catch {
        // The test compares the expressions that succeed.
        return false;
      }
    });
  }

  it("accept the last second of a month in every syntax", () => {
    for (const date of ["2028-02-29", "2030-04-30", "2002-02-02"])
      assert.equal(accepted(date, "23:59:59").length, syntaxes.length + 3, date);
  });

  it("reject an impossible date or time in every syntax", () => {
    const dates = ["2026-02-31", "2029-02-29", "2100-02-29", "2031-04-31", "2026-04-00", "2026-04-32"];
    const times = ["25:00:00", "24:00:01", "12:60:00", "12:00:60", "12:00:61", "12:99:99"];
    assert.deepEqual(
      [
        ...dates.flatMap((date) => accepted(date, "12:00:00")),
        ...times.flatMap((time) => accepted("2026-04-01", time)),
      ],
      [],
    );
  });

  for (const [expression, error] of [
    ["timestamp('2026-02-30T00:00:00Z')", /ISO 8601/],
    ["timestamp('1 Feb 2026 12:00:00 +2500')", /ISO 8601/],
    ["timestamp('1 Feb 2026 12:00:00 +0160')", /ISO 8601/],
    ["timestamp('Feb 1, 2026 13:00:00 PM')", /ISO 8601/],
    ["timestamp(253402300800)", /unix timestamp/],
    ["at.getHours('Europe/Nowhere')", /time zone/],
    ["timestamp(dyn(1.5))", /overload for 'timestamp\(double\)'/],
    [`duration('${"1".repeat(10_000)}')`, /at most 100 characters/],
  ] as const) {
    it(`reject ${expression.slice(0, 40)}`, () => assert.throws(() => evaluate(expression), { message: error }));
  }
});
