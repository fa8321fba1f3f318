import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { Expressions } from "./expressions.ts";
import { MessageNames } from "./message-names.ts";

const expressions = new Expressions();
const payload = Buffer.from('{"empty":"","code":2,"huge":30000000000000000000,"byId":{"7":"pump"},"n":5}');
const message = { topic: "a", payload, payloadBytes: payload.length, retain: false, properties: {}, publisherId: "" };

function evaluate(text: string): unknown {
  return expressions.compile(text).evaluate(new MessageNames({ ...message, qos: 0 }, { at: 0 }));
}

function areTrue(...texts: readonly string[]): void {
  for (const text of texts) it(`is true: ${text}`, () => assert.equal(evaluate(text), true));
}

function fail(reason: RegExp, ...texts: readonly string[]): void {
  for (const text of texts) it(`fails: ${text}`, () => assert.throws(() => evaluate(text), { message: reason }));
}

describe("a conversion in CEL", () => {
  areTrue(
    "int('-042') == -42 && int('+7') == 7 && int(-2.99) == -2 && int(12u) == 12",
    "double('.5') == 0.5 && double('2E3') == 2000.0 && string(double('-inf')) == '-Inf'",
    "uint(payload.n) == 5u && string(b'caf\\xc3\\xa9') == 'café'",
  );
  fail(/cannot convert/, "int(payload.empty)", "uint('')", "double('')", "bool('')", "int('-')", "int(' 4')");
  fail(/cannot convert/, "int('0b101')", "int('0X1F')", "uint('0o7')", "double('0x10')", "double('3e400')");
  fail(/overflow/, "int(2e19)", "int(payload.huge)", "int(10000000000000000000u)", "uint(-0.25)", "uint(payload.huge)");
  fail(/not UTF-8/, "string(b'caf\\xe9')");
});

describe("an integer in CEL", () => {
  const least = "-9223372036854775808";
  areTrue(`${least} + 1 < 0`, "payload.huge == 30000000000000000000", "payload.huge in [30000000000000000000]");
  fail(/overflow/, `0 - (${least})`, `-(${least} + 0)`, `abs(${least})`, `${least} / (1 - 2)`, "3u - 4u");
  fail(/64-bit range/, "30000000000000000000", "[-9223372036854775809]");
});

describe("a string in CEL", () => {
  areTrue(
    "'🌡 21'.substring(2) == '21' && '🌡🌡x'.substring(1, 2) == '🌡' && size('🌡') == 1",
    "'🌡a🌡a'.indexOf('a') == 1 && '🌡a🌡a'.indexOf('a', 2) == 3 && '🌡a🌡a'.lastIndexOf('a', 2) == 1",
    "'a🌡'.split('') == ['a', '🌡'] && 'a🌡'.replace('', '-') == '-a-🌡-' && 'a,b,c'.split(',', 2) == ['a', 'b,c']",
    "'KÜCHE'.lowerAscii() == 'kÜche' && 'straße'.upperAscii() == 'STRAßE'",
    "'KÜCHE'.lowerCase() == 'küche' && 'tür'.upperCase() == 'TÜR'",
    "'\\u0085 on\\t'.trim() == 'on' && size('\\ufeffon'.trim()) == 3",
    "'\\uff21' < '🌡' && 'a' < 'ab'",
    "b'°C' == b'\\xc2\\xb0C' && size(b'''🌡\\x00''') == 5",
  );
  fail(/out of range/, "'🌡'.substring(2)", "'on'.indexOf('', 3)", "'on'.lastIndexOf('', -1)");
});

describe("a map or list in CEL", () => {
  areTrue(
    "{10: 'a', 20: 'b'}.map(key, key + 1) == [11, 21] && {true: 1}.all(key, key)",
    "{2: 'open'}[payload.code] == 'open' && {2u: 'open'}[2u] == 'open' && ['a', 'b'][dyn(1u)] == 'b'",
    "dyn(2u) in [1, 2] && dyn([2u]) == [2.0] && dyn({'a': [1]}) == {'a': [1.0]}",
    "dyn([1, 'a']) == dyn([1.0, 'a']) && dyn([null]) != dyn([{}])",
  );
  fail(/repeated key/, "{'on': 1, 'on': 2}", "{4: 'a', 4u: 'b'}");
  fail(/map key type/, "{0.5: 'a'}", "{null: 'a'}", "{[1]: 'a'}");
  fail(/list or a map/, "payload.huge.all(x, true)");
});

describe("a time in CEL", () => {
  const noon = "timestamp('2026-05-01T12:00:00Z')";
  areTrue(
    `timestamp('2026-05-01T12:00:00.000000250Z') - ${noon} == duration('250ns')`,
    `${noon} + duration('1us') > ${noon} && string(${noon} - duration('1us')) == '2026-05-01T11:59:59.999999Z'`,
    "duration('1m') + duration('-1.5s') == duration('58.5s') && duration('0.5s') - duration('1s') == duration('-500ms')",
    "string(duration('-0.25s')) == '-0.25s' && string(duration('1h30m')) == '5400s' && duration('0') == duration('0s')",
  );
  fail(/years 1 to 9999/, "timestamp('9999-06-01T00:00:00Z') + duration('9000h')");
  fail(/292 years/, "duration('3000000h')", "duration('2000000h') + duration('2000000h')");
  fail(/292 years/, `${noon} - timestamp('1600-01-01T00:00:00Z')`);
  fail(/Invalid duration/, "duration('s')", "duration('')", "duration('5')", "duration('1h x')");
  fail(/ISO 8601/, "timestamp('waiting for sensor 12')");
});

describe("a documented deviation from CEL", () => {
  areTrue(
    "payload.n * 2 == 10 && 5.5 % 2.0 == 1.5",
    "payload.byId[7] == 'pump' && {payload.code: 1}[2] == 1",
    "!has(payload.n.unit) && !payload.n.?unit.hasValue()",
    "string(at) == '1970-01-01T00:00:00.000Z' && duration('2.5s').getMilliseconds() == 2500",
    "true == 1 < 2",
  );
});
