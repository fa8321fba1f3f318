import assert from "node:assert/strict";
import { it } from "node:test";
import { parsePasswordList, parseUserList, secretsCsv } from "./user-csv.ts";

it("reads lists and tables with any line ending, separator and spacing", () => {
  assert.deepEqual(parseUserList('a\r\n\r\n b c \r"d,e"', "x"), [
    { userName: "a" },
    { userName: "b c" },
    { userName: "d,e" },
  ]);
  for (const separator of [",", ";", "\t"]) {
    const text = 'Site,Tenant,"User Name"\r\nx, acme , "a""b"\r\ny,(none),c\r\n,,\r\n'.replaceAll(",", separator);
    assert.deepEqual(parseUserList(text, "x"), [{ userName: 'a"b', tenant: "acme" }, { userName: "c" }]);
  }
});

it("names the line that cannot be read", () => {
  assert.throws(() => parseUserList("a\nb,acme", "x"), /x: line 2: too many cells/);
  assert.throws(() => parseUserList('a\n"b', "x"), /line 2: misplaced/);
  assert.throws(() => parseUserList("user_name,password\na,b", "x"), /line 1: passwords cannot be imported/);
});

it("refuses a misnamed tenant column instead of creating users without a tenant", () => {
  for (const column of ["tennant", "Tenant ID", "tenants"]) {
    assert.throws(() => parseUserList(`user_name,${column}\na,acme`, "x"), /line 1: .* must be named "tenant"/);
  }
});

it("never takes an empty cell or a column of customers for no tenant", () => {
  assert.throws(() => parseUserList("user_name,tenant\na,acme\nb,", "x"), /line 3: the tenant is empty/);
  assert.throws(() => parseUserList("user_name,Customer\na,acme", "x"), /must be named "tenant"/);
  const ignored: string[] = [];
  parseUserList("user_name,site\na,acme", "x", { onIgnored: (columns) => void ignored.push(...columns) });
  assert.deepEqual(ignored, ["site"]);
});

it("reads Excel's sep= line and line breaks in quoted cells", () => {
  const text = 'sep=;\r\nnote, long;user_name;tenant\r\n"one\r\ntwo";a;007\r\n';
  assert.deepEqual(parseUserList(text, "x"), [{ userName: "a", tenant: "007" }]);
  assert.throws(() => parseUserList(`${text};b;`, "x"), /line 5: the tenant is empty/);
});

it("writes no formula, and reads its own output", () => {
  const text = secretsCsv([{ userName: "=1+1", secret: "s", tenant: "acme" }]);
  assert.equal(text, "user_name,secret,tenant\n'=1+1,s,acme\n");
  assert.deepEqual(parseUserList(text, "x"), [{ userName: "=1+1", tenant: "acme" }]);
});

it("imported passwords are read exactly, from the columns that the header names", () => {
  assert.deepEqual(parsePasswordList('name,password,user_name,tenant\nHall," 0,""x ",a,acme', "x"), [
    { userName: "a", tenant: "acme", password: ' 0,"x ' },
  ]);
});

it("a password that could be misread is an error that names its line and does not quote it", () => {
  for (const cell of ["", " hunter", "hunter,", 'hunter"2', '"hunter\n2"', "1.23457E+11"]) {
    assert.throws(() => parsePasswordList(`user_name,password\na,${cell}`, "x"), /x: line 2: (?!.*hunter)/);
  }
  for (const header of ["a,hunter", "user_id,digest", "user,password,secret"]) {
    assert.throws(() => parsePasswordList(`${header}\nb,c`, "x"), /line 1: the first row must be a header/);
  }
});

it("a space after every separator is not part of an imported password", () => {
  assert.deepEqual(parsePasswordList("user_name, password\na, b c", "x"), [{ userName: "a", password: "b c" }]);
});

it("a hash that cannot be verified is refused without being quoted", () => {
  const tail = "hunter2hunter2hunter2abc";
  for (const hash of [
    `$1$salt$${tail}`,
    `$6$saltsalt$${"hunter2./".repeat(9)}12345`,
    `$y$j9T$salt$${tail}`,
    `$apr1$salt$${tail}`,
    `$2b$10$${tail}`,
    `$2b$31$${tail}${tail}12345`,
    `$argon2i$v=19$m=16,t=2,p=1$${tail}$${tail}`,
    `pbkdf2_sha256$600000$salt$${tail}`,
    `scrypt:32768:8:1$salt$${tail}`,
    `SCRAM-SHA-256$4096:salt$${tail}:${tail}`,
    `{SSHA}${tail}`,
    `sha256,${tail},${tail}`,
    `*${"A1".repeat(20)}`,
  ]) {
    const text = `user_name,password\na,fine\nb,"${hash}"`;
    assert.throws(() => parsePasswordList(text, "x"), /line 3: the password is a hash (?!.*hunter)/, hash);
  }
  assert.throws(() => parsePasswordList("user_id,password,salt\na,5e88,e378", "x"), /separate salt/);
});

it("a password that only resembles a hash stays a password", () => {
  for (const password of ["$5$bills", "$2much$money$for$one$single$device", "{braces}and a long tail after them"]) {
    assert.deepEqual(parsePasswordList(`user_name,password\na,${password}`, "x"), [{ userName: "a", password }]);
  }
});

it("parsing stops in a list that is far too long for an import", () => {
  assert.throws(
    () => parsePasswordList(`user_name,password\n${"a,b\n".repeat(300_000)}`, "x"),
    /line 2\d{5}: too many/,
  );
});

it("with a column password_hash, no password is taken for a hash, and no hash for a password", () => {
  const hash = `$2b$04$${"a".repeat(53)}`;
  assert.deepEqual(parsePasswordList(`user_name,password,password_hash\na,${hash},\nb,,${hash}\n`, "x"), [
    { userName: "a", password: hash },
    { userName: "b", passwordHash: `imported,${hash}` },
  ]);
  assert.throws(
    () => parsePasswordList(`user_name,password_hash\na,${"ab".repeat(32)}`, "x"),
    /line 2: .*no known hash/,
  );
});
