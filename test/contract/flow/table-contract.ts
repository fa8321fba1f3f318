// What every SQL driver guarantees about column types, whatever the server's defaults are.

import assert from "node:assert/strict";
import type { DeclareTest } from "./driver-contract.ts";
import { batchOf, openWriter, type SystemUnderTest, type TestWriter } from "./system-under-test.ts";

/** A column type, and pairs of a JSON value and the text that is read back. Null stands for a dead letter. */
export interface ColumnCase {
  readonly type: string;
  readonly values: readonly (readonly [json: string, stored: string | null])[];
  /** Default: `payload.value`. */
  readonly expression?: string;
}

/** What differs between SQL servers. */
export interface SqlDialect {
  readonly name: "mysql" | "postgresql";
  /** Returns the statement that changes the type of the column `value`. */
  readonly alter: (table: string, type: string) => string;
  readonly bytesType: string;
  /** A type with microseconds whose values depend on the session's time zone. */
  readonly timeType: string;
  /** Returns the expression for a binary column's value in lowercase hexadecimal. */
  readonly hex: (column: string) => string;
  readonly cases: readonly ColumnCase[];
}

const commonCases: readonly ColumnCase[] = [
  {
    type: "integer",
    values: [
      ["21", "21"],
      ["21.5", null],
      ['"21.5"', null],
      ["1e-7", null],
      ["3000000000", null],
    ],
  },
  {
    type: "decimal(5,2)",
    values: [
      ["21.5", "21.50"],
      ['"1.230"', "1.23"],
      ["21.555", null],
      ["1e-7", null],
      ["1000", null],
    ],
  },
  { type: "decimal(30,0)", values: [["123456789012345678901234567890", "123456789012345678901234567890"]] },
  {
    type: "float4",
    values: [
      ["21.1", "21.1"],
      ["21.299999237", "21.3"],
      ["16777217", null],
      ["0.123456789", null],
      ["1e-60", null],
    ],
  },
  {
    type: "double precision",
    values: [
      ["0.30000000000000004", "0.30000000000000004"],
      ["21.300000000000001", "21.3"],
      ["9007199254740993", null],
      ["1e400", null],
    ],
  },
  {
    type: "varchar(3)",
    values: [
      ['"äöü"', "äöü"],
      ['"abcd"', null],
      ['"abc  "', null],
      ["1.5", "1.5"],
      ["1.23456e-7", null],
    ],
  },
  {
    type: "date",
    values: [
      ['"2026-01-02"', "2026-01-02"],
      ["20260102", "2026-01-02"],
      ['"2026-01-02T10:00:00Z"', null],
    ],
  },
  { type: "date", expression: "timestamp(payload.value)", values: [['"2026-01-02T23:59:59.999Z"', "2026-01-02"]] },
  {
    type: "time(0)",
    values: [
      ['"10:00:00"', "10:00:00"],
      ['"10:00:00.6"', null],
    ],
  },
];

let tableCount = 0;

/** A new table with a column `value`, and a flow that writes to it. */
export class TestTable implements AsyncDisposable {
  readonly name: string = `values_${++tableCount}`;
  readonly #system: SystemUnderTest;
  readonly #opened: TestWriter;
  #nextId = 1;

  private constructor(dialect: SqlDialect, system: SystemUnderTest, expression: string) {
    this.#system = system;
    const target = { table: this.name, values: { id: "id", value: expression } };
    this.#opened = openWriter(dialect.name, { connection: system.connection, target });
  }

  static async create(
    dialect: SqlDialect,
    system: SystemUnderTest,
    { type, expression = "payload.value" }: Omit<ColumnCase, "values">,
  ): Promise<TestTable> {
    const table = new TestTable(dialect, system, expression);
    await system.query?.(`CREATE TABLE ${table.name} (id bigint PRIMARY KEY, value ${type})`);
    return table;
  }

  /** Writes one batch. Returns the stored text of each value, or null for a dead letter. */
  async write(values: readonly string[]): Promise<readonly (string | null)[]> {
    const first = this.#nextId;
    this.#nextId += values.length;
    const payloads = values.map((json) => `{"value":${json}}`);
    const { dead } = await this.#opened.writer.write(batchOf(payloads, first));
    const rows = await this.#system.query?.(`SELECT id, concat(value, '') AS text FROM ${this.name}`);
    const stored = new Map(rows?.map(({ id, text }) => [Number(id) - first, String(text)]));
    const missing = [...values.keys()].filter((index) => !stored.has(index));
    assert.deepEqual(
      dead.map(({ index }) => index),
      missing,
    );
    return values.map((_, index) => stored.get(index) ?? null);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#opened.writer.close();
  }
}

/** Declares the tests for a SQL server. */
export function testTables(dialect: SqlDialect, test: DeclareTest): void {
  for (const { values, ...column } of [...commonCases, ...dialect.cases]) {
    test(`does not let a column of type ${column.type} alter ${column.expression ?? "a value"}`, async (running) => {
      await using table = await TestTable.create(dialect, running, column);
      assert.deepEqual(
        await table.write(values.map(([json]) => json)),
        values.map(([, stored]) => stored),
      );
    });
  }

  test("follows a column whose type changes while the flow runs", async (running) => {
    await using table = await TestTable.create(dialect, running, { type: "integer" });
    const alter = (type: string): unknown => running.query?.(dialect.alter(table.name, type));
    assert.deepEqual(await table.write(["21", "21.5"]), ["21", null]);
    await alter("double precision");
    assert.deepEqual(await table.write(["21.5"]), ["21.5"]);
    await alter("decimal(5,1)");
    assert.deepEqual(await table.write(["22.55", "22.5"]), [null, "22.5"]);
    await alter("integer");
    assert.deepEqual(await table.write(["23.5", "23"]), [null, "23"]);
    await alter("varchar(20)");
    assert.deepEqual(await table.write(['"007"']), ["007"]);
  });

  test("notices a narrower column after many successful batches", async (running) => {
    await using table = await TestTable.create(dialect, running, { type: "double precision" });
    for (const value of ["1", "2", "3"]) assert.deepEqual(await table.write([value]), [value]);
    await running.query?.(dialect.alter(table.name, "integer"));
    assert.deepEqual(await table.write(["21.5", "22"]), [null, "22"]);
  });

  test("notices a truncation after many successful batches", async (running) => {
    await using table = await TestTable.create(dialect, running, { type: "varchar(3)" });
    for (const value of ["1", "2", "3"]) assert.deepEqual(await table.write([value]), [value]);
    assert.deepEqual(await table.write(['"abc "', '"abc"']), [null, "abc"]);
  });
}
