import assert from "node:assert/strict";
import { Mariadb } from "../../../test/kit/mariadb.ts";
import { Pgbouncer } from "../../../test/kit/pgbouncer.ts";
import { Postgresql } from "../../../test/kit/postgresql.ts";
import type { TestAuthority } from "../../../test/kit/test-certificates.ts";
import { type DeclareTest, driverContract } from "../../../test/contract/flow/driver-contract.ts";
import { testProperties } from "../../../test/contract/flow/property-contract.ts";
import { testShapes } from "../../../test/contract/flow/shape-contract.ts";
import type { SystemKind, SystemUnderTest, ValueKind } from "../../../test/contract/flow/system-under-test.ts";
import { type ColumnCase, type SqlDialect, TestTable, testTables } from "../../../test/contract/flow/table-contract.ts";
import type { Settings } from "../../processing/flow/definition/flow-definition.ts";

// The servers below run in two other time zones.
process.env["TZ"] = "America/New_York";

type Database = Mariadb | Postgresql;

/** What differs between the databases. */
interface Access {
  /** Connects without TLS. */
  readonly connection: Settings;
  readonly table: string;
  /** Statements after which each INSERT fails as it does on a full disk, and after which it does not. */
  readonly fill: string;
  readonly empty: string;
  /** Oracle's MySQL does not load an expired certificate. */
  readonly isMysql?: boolean;
  readonly types: Readonly<Record<ValueKind, string>>;
}

async function numbersIn(database: Database, table: string): Promise<readonly number[]> {
  const rows = await database.query(`SELECT number FROM ${table} ORDER BY id`);
  return rows.map(({ number }) => Number(number));
}

function underTest(database: Database, authority: TestAuthority, access: Access): SystemUnderTest {
  const { connection, table, fill, empty, types, isMysql = false } = access;
  const query = (sql: string): ReturnType<Database["query"]> => database.query(sql, "plant");
  const values = { id: "id", number: "payload.number", text: "payload.text", at: "at", whole: "payload" };
  const { certFile, keyFile } = authority.issue("flow", { subject: "/CN=certified" });
  const tls = { ca_file: authority.caFile, cert_file: certFile, key_file: keyFile };
  const secure = { ...connection, user: "certified", password: "it's secret", tls };
  return {
    connection,
    secure: {
      connection: secure,
      wrongPassword: { ...secure, password: "another" },
      ...(isMysql ? {} : { useCertificate: (certificate) => database.useCertificate(certificate) }),
    },
    target: { table, values },
    read: () => numbersIn(database, table),
    kill: () => database.kill(),
    run: () => database.run(),
    stop: () => database.stop(),
    hang: (isHung) => database.hang(isHung),
    async setFull(isFull) {
      await database.query(isFull ? fill : empty);
    },
    query,
    async valueStore(kind) {
      await query(`CREATE TABLE ${kind}_values (place int, value ${types[kind]})`);
      return {
        target: { table: `${kind}_values`, values: { place: "payload.index", value: "payload.value" } },
        async read() {
          const rows = await query(`SELECT place, concat(value, '') AS text FROM ${kind}_values`);
          const isoTime = (text: string): string => new Date(`${text.replace("+00", "")}Z`).toISOString();
          return new Map(
            rows.map(({ place, text }) => [Number(place), kind === "time" ? isoTime(String(text)) : String(text)]),
          );
        },
      };
    },
    async setUp(sql) {
      for (const statement of sql.split(/;$/m).filter((one) => one.trim() !== "")) await database.query(statement);
    },
    [Symbol.asyncDispose]: () => database[Symbol.asyncDispose](),
  };
}

const valueKinds: readonly ValueKind[] = ["text", "integer", "time"];

/** Defaults that change or lose data unless the driver overrides them. */
const mysqlDefaults = [
  "--default-time-zone=+09:00",
  "--sql-mode=NO_BACKSLASH_ESCAPES",
  "--autocommit=0",
  "--completion-type=RELEASE",
  "--character-set-server=latin1",
  "--init-connect=SET NAMES latin1",
  "--max-allowed-packet=1M",
];

const mysqlKind = (title: "MariaDB" | "MySQL"): SystemKind => ({
  name: "mysql",
  title,
  valueKinds,
  isExact: true,
  hasUniqueNumbers: true,
  refused: JSON.stringify({ number: 1, text: "longer than the column" }),
  async start(authority) {
    const database = await Mariadb.start(authority, { settings: mysqlDefaults, isMysql: title === "MySQL" });
    await database.query(
      "CREATE TABLE plant.numbers (id BIGINT PRIMARY KEY, number INT UNIQUE, text VARCHAR(16), at DATETIME(3), whole JSON)",
    );
    return underTest(database, authority, {
      connection: { port: database.port, database: "plant", user: "akasa", password: "it's secret" },
      table: "plant.numbers",
      isMysql: title === "MySQL",
      fill: `CREATE TRIGGER plant.full BEFORE INSERT ON plant.numbers FOR EACH ROW
        SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1114, MESSAGE_TEXT = 'The table is full'`,
      empty: "DROP TRIGGER plant.full",
      types: { text: "TEXT CHARACTER SET utf8mb4", integer: "BIGINT", time: "TIMESTAMP(6) NULL" },
    });
  },
});

const postgresql: SystemKind = {
  name: "postgresql",
  valueKinds,
  isExact: true,
  hasUniqueNumbers: true,
  // A valid payload, but no text that PostgreSQL can hold.
  refused: JSON.stringify({ number: 1, text: "\0" }),
  async start(authority) {
    const defaults = ["TimeZone=Europe/Berlin", "DateStyle=SQL,DMY", "client_encoding=LATIN1"];
    const database = await Postgresql.start(authority, defaults);
    await database.query(
      "CREATE TABLE numbers (id bigint PRIMARY KEY, number int UNIQUE, text varchar(16), at timestamptz, whole jsonb)",
    );
    await database.query("CREATE DOMAIN cents AS numeric(6,2); CREATE DOMAIN price AS cents");
    return underTest(database, authority, {
      connection: { port: database.port, database: "postgres", user: "akasa" },
      table: "numbers",
      fill: `CREATE FUNCTION no_room() RETURNS trigger LANGUAGE plpgsql AS $$
          BEGIN RAISE EXCEPTION 'could not extend file: No space left on device' USING ERRCODE = '53100'; END $$;
        CREATE TRIGGER no_room BEFORE INSERT ON numbers EXECUTE FUNCTION no_room()`,
      empty: "DROP FUNCTION no_room CASCADE",
      types: { text: "text", integer: "bigint", time: "timestamptz" },
    });
  },
};

/** PgBouncer in transaction mode, with one server connection for all clients. */
const pooledPostgresql: SystemKind = {
  ...postgresql,
  title: "PostgreSQL through PgBouncer",
  async start(authority) {
    // The other suite covers logins and outages, which would test the pooler's own timeouts here.
    const { secure: _, kill: _kill, stop: _stop, hang: _hang, ...direct } = await postgresql.start(authority);
    const pooler = await Pgbouncer.start(Number(direct.connection["port"])).catch(async (error: unknown) => {
      await direct[Symbol.asyncDispose]();
      throw error;
    });
    return {
      ...direct,
      connection: { url: `postgres://akasa@127.0.0.1:${pooler.port}/postgres` },
      async [Symbol.asyncDispose]() {
        await pooler[Symbol.asyncDispose]();
        await direct[Symbol.asyncDispose]();
      },
    };
  },
};

/** Cases for a column with whole seconds. @param zone the suffix with which the server prints its values */
function timeCases(type: string, zone = ""): readonly ColumnCase[] {
  const stored = `2026-01-01 00:00:00${zone}`;
  const accepted = ["1767225600", '"2026-01-01T01:00:00+01:00"', '"2026-01-01 00:00:00"'];
  return [
    { type, values: [...accepted.map((json) => [json, stored] as const), ['"2026-01-01T00:00:00.6Z"', null]] },
    { type, expression: "timestamp(payload.value)", values: [['"2026-01-01T00:00:00.999Z"', stored]] },
    {
      type,
      expression: 'time(payload.value, {"zone": "Europe/Berlin"})',
      values: [
        ['"2026-01-01T01:00:00"', stored],
        ['"2026-01-01T01:00:00.5"', null],
      ],
    },
  ];
}

const mysqlDialect: SqlDialect = {
  name: "mysql",
  alter: (table, type) => `ALTER TABLE ${table} MODIFY value ${type}`,
  bytesType: "BLOB",
  timeType: "TIMESTAMP(6) NULL",
  hex: (column) => `lower(hex(${column}))`,
  cases: [
    ...timeCases("DATETIME"),
    ...timeCases("TIMESTAMP NULL"),
    {
      type: "DATETIME(6)",
      expression: "time(payload.value)",
      values: [["1767225600123457", "2026-01-01 00:00:00.123457"]],
    },
    {
      type: "VARCHAR(40)",
      expression: "time(payload.value)",
      values: [["1767225600123456789", "2026-01-01T00:00:00.123456789Z"]],
    },
    { type: "TIMESTAMP NOT NULL", values: [["null", null]] },
    { type: "DATETIME(6)", values: [['"2026-01-01T00:00:00.123456789Z"', "2026-01-01 00:00:00.123456"]] },
    {
      type: "DOUBLE(5,1)",
      values: [
        ["21.5", "21.5"],
        ["21.55", null],
      ],
    },
    {
      type: "CHAR(4)",
      values: [
        ['"ab"', "ab"],
        ['"ab "', null],
      ],
    },
    {
      type: "BINARY(2)",
      values: [
        ['"ab"', "ab"],
        ['"a"', null],
      ],
    },
    {
      type: "YEAR",
      values: [
        ["2026", "2026"],
        ["26", null],
      ],
    },
    {
      type: "ENUM('on','it''s','5')",
      values: [
        ['"it\'s"', "it's"],
        ["5", "5"],
        ["1", null],
        ['"ON"', null],
      ],
    },
    {
      type: "TEXT CHARACTER SET latin1",
      values: [
        ['"ü"', "ü"],
        ['"😀"', null],
      ],
    },
    // The second value exceeds max_allowed_packet.
    {
      type: "LONGTEXT",
      values: [
        ['"a"', "a"],
        [`"${"x".repeat(1_100_000)}"`, null],
        ['"b"', "b"],
      ],
    },
  ],
};

/** MariaDB stores JSON as text, and MySQL converts its numbers. */
function jsonCase(title: "MariaDB" | "MySQL"): ColumnCase {
  const long = ["[123456789012345678901234567890]", "[0.12345678901234567890123]"];
  const values = long.map((json) => [json, title === "MariaDB" ? json : null] as const);
  return { type: "JSON", values: [["[1767225600123456789]", "[1767225600123456789]"], ...values] };
}

const postgresqlDialect: SqlDialect = {
  name: "postgresql",
  alter: (table, type) => `ALTER TABLE ${table} ALTER COLUMN value TYPE ${type}`,
  bytesType: "bytea",
  timeType: "timestamptz",
  hex: (column) => `encode(${column}, 'hex')`,
  cases: [
    ...timeCases("timestamp(0)"),
    ...timeCases("timestamptz(0)", "+00"),
    {
      type: "timestamptz",
      expression: "time(payload.value)",
      values: [["1767225600123457", "2026-01-01 00:00:00.123457+00"]],
    },
    {
      type: "text",
      expression: "time(payload.value)",
      values: [["1767225600123456789", "2026-01-01T00:00:00.123456789Z"]],
    },
    {
      type: "timestamptz",
      values: [
        ['"2026-01-01T00:00:00.123456789Z"', "2026-01-01 00:00:00.123456+00"],
        ['"2026-01-01T09:00:00 Asia/Tokyo"', "2026-01-01 00:00:00+00"],
      ],
    },
    {
      type: "price",
      values: [
        ["1.25", "1.25"],
        ["1.255", null],
      ],
    },
    { type: "numeric", values: [["1.255", "1.255"]] },
    {
      type: "name",
      values: [
        ['"a"', "a"],
        [`"${"x".repeat(64)}"`, null],
      ],
    },
    { type: "bytea", values: [[String.raw`"\\101"`, String.raw`\x5c313031`]] },
  ],
};

function testSharedConnection(test: DeclareTest): void {
  test("keeps flows apart that share a server connection", async (running) => {
    await using first = await TestTable.create(postgresqlDialect, running, { type: "integer" });
    await using second = await TestTable.create(postgresqlDialect, running, { type: "text" });
    for (const value of ["1", "2", "3"]) {
      assert.deepEqual(await first.write([value]), [value]);
      assert.deepEqual(await second.write([`"ü${value}"`]), [`ü${value}`]);
    }
  });
}

function testSql(dialect: SqlDialect, test: DeclareTest): void {
  testTables(dialect, test);
  testShapes(dialect, test);
  testProperties(dialect, test);
}

for (const title of ["MariaDB", "MySQL"] as const) {
  driverContract(
    mysqlKind(title),
    (port) => ({ port, database: "plant", user: "akasa" }),
    (test) => testSql({ ...mysqlDialect, cases: [...mysqlDialect.cases, jsonCase(title)] }, test),
  );
}
driverContract(
  postgresql,
  (port) => ({ port, database: "postgres", user: "akasa" }),
  (test) => testSql(postgresqlDialect, test),
);
driverContract(pooledPostgresql, null, (test) => {
  testSql(postgresqlDialect, test);
  testSharedConnection(test);
});
