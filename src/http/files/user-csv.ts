// The CSV formats for creating many users: the list of names that goes in, and the secrets that come out.

import type { GeneratedUser, WantedUser } from "../../auth/mod.ts";
import { csvLine, AkasaError, undecodable } from "../../base/mod.ts";

const nameColumn = /^(?:user[ _-]?name|user|name)$/;

/** Ignoring such a column would create users outside their tenants. */
const misnamedTenantColumn = /^tenn?[ae]nn?t/;

/**
 * Formats the secrets, with a header. The `tenant` column is present only if a user has a tenant. Lines end with LF,
 * because `cut` and `read` would keep a CR as part of the secret.
 */
export function secretsCsv(users: readonly GeneratedUser[]): string {
  const width = users.some(({ tenant }) => tenant !== undefined) ? 3 : 2;
  const rows = [["user_name", "secret", "tenant"], ...users.map((user) => [user.userName, user.secret, user.tenant])];
  return rows.map((row) => `${csvLine(row.slice(0, width)).trimEnd()}\n`).join("");
}

/**
 * Parses one name per line, or a table with a header that has the column `user_name` and optionally `tenant`. Cells are
 * separated by commas, semicolons or tabs.
 *
 * @param source names the input in errors
 * @throws AkasaError `file_malformed`
 */
export function parseUserList(text: string, source: string): WantedUser[] {
  const malformed = (number: number, problem: string): AkasaError =>
    new AkasaError("file_malformed", `${source}: line ${number}: ${problem}`);
  const lines = text.split(/\r\n|\n|\r/);
  const separator = /[,;\t]/.exec(lines.find((line) => line.trim() !== "") ?? "")?.[0] ?? ",";
  const rows = lines.flatMap((line, index) => {
    if (line.includes(undecodable)) throw malformed(index + 1, "not UTF-8 or UTF-16");
    const cells = cellsOf(line, separator);
    if (cells === null) throw malformed(index + 1, "misplaced or unclosed quote");
    return cells.every((cell) => cell === "") ? [] : [{ number: index + 1, cells }];
  });
  const header = rows[0]?.cells.map((cell) => cell.toLowerCase()) ?? [];
  const nameAt = header.findIndex((cell) => nameColumn.test(cell));
  if (nameAt >= 0 && header.includes("password")) {
    throw malformed(
      rows[0]?.number ?? 1,
      "passwords cannot be imported, because secrets are generated; remove the column",
    );
  }
  const [width, tenantAt] = nameAt < 0 ? [1, -1] : [header.length, header.indexOf("tenant")];
  const misnamed = nameAt >= 0 && tenantAt < 0 ? header.find((cell) => misnamedTenantColumn.test(cell)) : undefined;
  if (misnamed !== undefined) throw malformed(rows[0]?.number ?? 1, 'the column for tenants must be named "tenant"');
  return rows.slice(nameAt < 0 ? 0 : 1).map(({ number, cells }) => {
    if (cells.slice(width).some((cell) => cell !== "")) {
      throw malformed(number, "too many cells; several columns need a header such as user_name,tenant");
    }
    // Undo the protection against formulas, so that the output can be used as input.
    const userName = (cells[Math.max(0, nameAt)] ?? "").replace(/^'(?=[=+\-@＝＋－＠])/, "");
    if (userName === "") throw malformed(number, "the user name is empty");
    const tenant = cells[tenantAt] ?? "";
    return tenant === "" ? { userName } : { userName, tenant };
  });
}

/** Returns the trimmed cells of a line, or null if its quotes are invalid. */
function cellsOf(line: string, separator: string): string[] | null {
  if (!line.includes('"')) return line.split(separator).map((cell) => cell.trim());
  const cell = new RegExp(`(?: *"((?:[^"]|"")*)" *|([^"${separator}]*))(${separator}|$)`, "y");
  const cells: string[] = [];
  for (;;) {
    const match = cell.exec(line);
    if (match === null) return null;
    cells.push((match[1]?.replaceAll('""', '"') ?? match[2] ?? "").trim());
    if (match[3] === "") return cells;
  }
}
