// Reads the users of EMQX's built-in database: from the archive of `emqx ctl data export`, from the JSON export of
// EMQX 4, or from a user file in CSV or JSON. Errors quote no password and no hash.

import { AkasaError, decodeText, exceedsValues, undecodable } from "../../../foundation/base/mod.ts";
import { isMapping } from "../../../foundation/config/mod.ts";
import { emqxDigestOf, formatEmqxHash, importedHash } from "../../../security/authentication/mod.ts";
import { parseTable, type UserWithPassword } from "../../http/mod.ts";
import { counted } from "../output/counted.ts";
import { type Term, termsOfBackup } from "./mnesia-backup.ts";
import { filesOfArchive } from "./tar-archive.ts";

/** The users, and what works differently after the import. */
export interface EmqxUsers {
  readonly users: readonly UserWithPassword[];
  readonly warnings: readonly string[];
}

interface Export {
  /** Objects with the columns of a user file. */
  readonly rows: readonly unknown[];
  /** The algorithm, as in `--emqx-hash`, if the file names it. */
  readonly hash?: string | undefined;
  readonly warnings?: readonly string[];
}

/** Twice the limit of an import. Parsing more would only use up memory. */
const usersMax = 200_000;
const valuesMax = 10 * usersMax;
const settingsPath = /^(?:\.\/)?[^/]*\/?cluster\.hocon$/;
const usersPath = /mnesia\/emqx_\w*authn_\w+$/;
const byClientId = "EMQX identified users by client ID; these devices must now send their client ID as the user name";

/**
 * Returns null if the file is not from EMQX.
 * @param given the value of `--emqx-hash`
 * @throws AkasaError `usage`, `file_malformed`
 */
export async function readEmqxUsers(bytes: Buffer, source: string, given?: string): Promise<EmqxUsers | null> {
  if (given !== undefined && !/^(?:plain|pbkdf2,\w+,[1-9]\d*)$/.test(given))
    throw new AkasaError(
      "usage",
      "--emqx-hash: expected plain, or for example pbkdf2,sha256,4096; other hashes are detected",
    );
  try {
    const found =
      bytes[0] === 0x1f && bytes[1] === 0x8b ? await readArchive(bytes) : readText(decodeText(bytes), source);
    if (found === null && given === undefined) return null;
    if (found === null || found.rows.length === 0)
      throw new RangeError("there are no users of EMQX's built-in database");
    const hash = given ?? found.hash;
    const rows = found.rows.map((row) => (isMapping(row) ? row : {}));
    const users = rows.map((row, index) => userOf(row, hash, index + 1));
    const warnings = [...(found.warnings ?? [])];
    const superusers = users.filter((_, index) => /^(?:true|1)$/i.test(String(rows[index]?.["is_superuser"])));
    const names = superusers.slice(0, 10).map(({ userName }) => userName);
    if (names.length > 0)
      warnings.push(`access rules also apply to ${counted(superusers.length, "superuser")}: ${names.join(", ")}`);
    if (hash === undefined && users.some((user) => "passwordHash" in user && user.passwordHash.includes(",emqx,")))
      warnings.push(
        "the hashes are taken as MD5 or SHA; if EMQX used pbkdf2 or plain, repeat with --emqx-hash and --overwrite",
      );
    return { users, warnings };
  } catch (error) {
    throw error instanceof RangeError ? new AkasaError("file_malformed", `${source}: ${error.message}`) : error;
  }
}

function userOf(
  row: Readonly<Record<string, unknown>>,
  algorithm: string | undefined,
  number: number,
): UserWithPassword {
  const wrong = (problem: string): RangeError => new RangeError(`user ${number}: ${problem}`);
  const bytesOf = (column: string): Buffer => {
    const value = row[column] ?? "";
    if (typeof value === "string" || Buffer.isBuffer(value)) return Buffer.from(value);
    throw wrong(`${column} is not a string`);
  };
  const [userName = "", tenant = "", password = "", hash = ""] = [
    "user_id",
    "namespace",
    "password",
    "password_hash",
  ].map((column) => bytesOf(column).toString());
  if (userName === "" || password + hash === "") throw wrong("expected user_id, and password or password_hash");
  const user = { userName, ...(tenant === "" ? {} : { tenant }) };
  if (hash === "") return { ...user, password };
  const salt = bytesOf("salt");
  if (algorithm === "plain") return { ...user, password: withoutSalt(bytesOf("password_hash"), salt).toString() };
  const [, digest = emqxDigestOf(hash) ?? "unknown", iterations = "0"] = algorithm?.split(",") ?? [];
  const stored = importedHash(
    hash.startsWith("$2") ? hash : formatEmqxHash(digest.replace(/^sha$/, "sha1"), Number(iterations), salt, hash),
  );
  if (stored === null || "wrong" in stored) throw wrong(`${stored?.wrong ?? "the hash is too short"}; see --emqx-hash`);
  return { ...user, ...stored };
}

/** EMQX also salts a password that it does not hash. */
function withoutSalt(stored: Buffer, salt: Buffer): Buffer {
  if (stored.indexOf(salt) === 0) return stored.subarray(salt.length);
  return stored.subarray(-salt.length).equals(salt) ? stored.subarray(0, -salt.length) : stored;
}

function readText(text: string, source: string): Export | null {
  if (!/^\s*[[{]/.test(text)) {
    const header = /^\s*(?:"?sep=.*\s+)?(.*)/.exec(text)?.[1] ?? "";
    const isOfEmqx = /\buser_id\b/i.test(header) && /\b(?:password_hash|namespace)\b/i.test(header);
    return isOfEmqx ? { rows: parseTable(text, source) } : null;
  }
  if (text.includes(undecodable)) throw new RangeError("not UTF-8 or UTF-16");
  if (exceedsValues(text, valuesMax)) throw new RangeError(`expected at most ${valuesMax} JSON values`);
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    // The parser's message quotes the file.
    throw new RangeError("invalid JSON");
  }
  if (Array.isArray(json)) return { rows: json };
  const { auth_mnesia: logins, data } = isMapping(json) ? json : {};
  if (data !== undefined)
    throw new RangeError("the user list of EMQX's API has no passwords; run emqx ctl data export");
  const entries = Array.isArray(logins) ? logins.filter(isMapping) : [];
  const rows = entries.map(({ login, password }) => {
    // EMQX 4 stores four bytes of salt before the hash.
    const stored = Buffer.from(typeof password === "string" ? password : "", "base64");
    return { user_id: login, salt: stored.subarray(0, 4), password_hash: stored.subarray(4) };
  });
  return { rows, warnings: entries.some(({ type }) => type === "clientid") ? [byClientId] : [] };
}

async function readArchive(bytes: Buffer): Promise<Export> {
  const rows: object[] = [];
  let [skipped, settings] = [0, ""];
  for await (const [path, content] of filesOfArchive(bytes, [settingsPath, usersPath])) {
    if (settingsPath.test(path)) settings = authenticatorIn(content.toString());
    if (!usersPath.test(path)) continue;
    for (const term of termsOfBackup(content)) {
      const [table, key, password_hash, salt, is_superuser] = elementsOf(term);
      if (table === "log_header" || table === "schema") continue;
      const [user_id, chain, namespace] = elementsOf(key).toReversed();
      // The users of one listener or gateway would gain access to all listeners.
      if (chain !== "mqtt:global" || /scram\w*$/.test(path)) skipped++;
      else if ([user_id, namespace, password_hash, salt, is_superuser].some((value) => elementsOf(value).length > 0))
        throw new RangeError("a user has a list in place of a string");
      else rows.push({ user_id, namespace, password_hash, salt, is_superuser });
      if (rows.length > usersMax) throw new RangeError("the archive has too many users for one import");
    }
  }
  const setting = (name: string): string | undefined =>
    new RegExp(`\\b${name}"?\\s*[=:]\\s*"?(\\w+)`).exec(settings)?.[1];
  const hash = setting("name") === "pbkdf2" ? `pbkdf2,${setting("mac_fun")},${setting("iterations")}` : setting("name");
  const warnings = setting("user_id_type") === "clientid" ? [byClientId] : [];
  if (skipped > 0) warnings.push(`skipped ${counted(skipped, "user")} of SCRAM, of gateways or of single listeners`);
  return { rows, hash, warnings };
}

function elementsOf(term: Term | undefined): readonly Term[] {
  return Array.isArray(term) ? (term as readonly Term[]) : [];
}

/** Returns the settings of the built-in password database, relying on the indentation with which EMQX writes them. */
function authenticatorIn(hocon: string): string {
  const entries = /^authentication\b.*?^[\]}]/ms.exec(hocon)?.[0].split(/^ {2}\{/m) ?? [];
  return entries.find((entry) => entry.includes("built_in_database") && entry.includes("password_based")) ?? "";
}
