// Bans set by operators: the ban file format and the in-memory lookup.
import { isIP, SocketAddress } from "node:net";
import { type LinedText, linesOf, type Steps, AkasaError } from "../../foundation/base/mod.ts";
import { addressMatcher, matchAddresses, parseAddressRange } from "../../foundation/config/mod.ts";
import { localName } from "../../foundation/protocol/mod.ts";

/** The kinds of ban targets. */
export const banKinds = ["address", "client", "user"] as const;

/** One of {@link banKinds}. */
export type BanKind = (typeof banKinds)[number];

/** A ban set by an operator. */
export interface OperatorBan {
  readonly kind: BanKind;
  /** An IP address or a range of them, a client identifier, or a user name. Qualified for a ban in one tenant. */
  readonly name: string;
  /** Milliseconds since 1970; null if the ban is permanent. */
  readonly until: number | null;
}

/** Maximum size of a ban file: about 100,000 bans. */
export const banFileBytesMax: number = 8 * 1024 * 1024;

/** A shorter file keeps its expired bans, because they may only look expired to a wrong clock. */
const unprunedLengthMax = 256 * 1024;

const shape = "expected: address|client|user NAME [until 2030-01-31T12:00:00Z]";

/**
 * Parses a ban file with one ban per line, such as `client meter-17 until 2030-01-31T12:00:00Z`. Ambiguous names are
 * written as JSON strings.
 * @throws AkasaError `file_malformed` with the line number
 */
export function* parseBans(text: LinedText, path: string): Steps<OperatorBan[]> {
  const bans: OperatorBan[] = [];
  for (const { number, text: line } of linesOf(text, path)) {
    yield;
    if (line === "") continue;
    const ban = parseBan(line);
    if (typeof ban === "string") throw new AkasaError("file_malformed", `${path}: line ${number}: ${ban}`);
    bans.push(ban);
  }
  return bans;
}

/**
 * Returns the file content with this ban appended, and any earlier ban of the same target removed.
 * @param now milliseconds since 1970; a long file loses the bans that have expired by then
 */
export function withBan(text: string, ban: OperatorBan, now = 0): string {
  const active = otherLines(text, ban).filter((line) => {
    if (text.length <= unprunedLengthMax) return true;
    const other = parseBan(line.trim());
    return typeof other === "string" || other.until === null || other.until > now;
  });
  return joined([...active, formatBan(ban)]);
}

/** Returns the file content without the ban, or null if there is no such ban. */
export function withoutBan(text: string, ban: Pick<OperatorBan, "kind" | "name">): string | null {
  const others = otherLines(text, ban);
  return others.length === rawLines(text).length ? null : joined(others);
}

/** Returns the canonical form of a ban target's name, or null if the name is invalid. */
export function banName(kind: BanKind, name: string): string | null {
  if (kind !== "address") return name === "" ? null : name;
  const range = parseAddressRange(name);
  if (range === null) return null;
  const { address, prefix, family } = range;
  const plain = new SocketAddress({ address, family }).address;
  return prefix === (isIP(address) === 4 ? 32 : 128) ? plain : `${plain}/${prefix}`;
}

function parseBan(line: string): OperatorBan | string {
  const found = /^(address|client|user)\s+(?:("(?:[^"\\]|\\.)*")|(.*?))(?:\s+until\s+(\S+))?$/.exec(line);
  if (found === null) return shape;
  const [, kind = "", text, plain = "", end] = found;
  const name = banName(kind as BanKind, text === undefined ? plain : unquoted(text));
  if (name === null) return kind === "address" ? `expected an IP address or a range such as 10.0.0.0/8` : shape;
  if (end === undefined) return { kind: kind as BanKind, name, until: null };
  const until = Date.parse(end);
  return Number.isNaN(until) ? `"${end}" is not a valid timestamp; ${shape}` : { kind: kind as BanKind, name, until };
}

function unquoted(text: string): string {
  try {
    return String(JSON.parse(text));
  } catch {
    // An empty name is invalid, so the line is reported as malformed.
    return "";
  }
}

function formatBan({ kind, name, until }: OperatorBan): string {
  // oxlint-disable-next-line no-control-regex -- control characters are matched deliberately
  const isPlain = !/["\u0000-\u001f\u007f\u2028\u2029\ufffd]|^\s|\s$|\suntil\s/.test(name) && name.isWellFormed();
  const end = until === null ? "" : ` until ${new Date(until).toISOString()}`;
  return `${kind} ${isPlain ? name : quoted(name)}${end}`;
}

/** Escapes line separators and U+FFFD. A file that contains U+FFFD would be rejected as invalid UTF-8. */
function quoted(name: string): string {
  return JSON.stringify(name).replaceAll(/[\u2028\u2029\ufffd]/g, (character) => {
    return `\\u${character.charCodeAt(0).toString(16)}`;
  });
}

function otherLines(text: string, { kind, name }: Pick<OperatorBan, "kind" | "name">): string[] {
  return rawLines(text).filter((line) => {
    const ban = parseBan(line.trim());
    return typeof ban === "string" || ban.kind !== kind || ban.name !== name;
  });
}

function rawLines(text: string): string[] {
  const lines = text.split(/\r\n|\n|\r/);
  if (lines.at(-1) === "") lines.pop();
  return lines;
}

function joined(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}

/** Minimum milliseconds between two removals of expired address ranges. */
const pruneMilliseconds = 1000;

/** Ban expiry by name: milliseconds since 1970, or Infinity. */
type Ends = ReadonlyMap<string, number>;

/** The bans set by operators, by address, client identifier and user name. Bans expire automatically. */
export class BanList {
  readonly #wallTime: () => number;
  #bans: readonly OperatorBan[] = [];
  #ends: Readonly<Record<BanKind, Ends>> = { address: new Map(), client: new Map(), user: new Map() };
  /** Address ranges need a matcher. Single addresses are looked up in `#ends`. */
  #ranges: readonly OperatorBan[] = [];
  #isInRange: (address: string) => boolean = () => false;
  /** The period in which `#isInRange` is valid. The clock can leave it in both directions. */
  #lastRangeEnd = -Infinity;
  #nextRangeEnd = Infinity;

  /** @param wallTime milliseconds since 1970 */
  constructor(wallTime: () => number) {
    this.#wallTime = wallTime;
  }

  /** The active bans. */
  get bans(): readonly OperatorBan[] {
    return activeAt(this.#bans, this.#wallTime());
  }

  /** True if there are no bans, so that callers can skip {@link has}. */
  get isEmpty(): boolean {
    return this.#bans.length === 0;
  }

  /** Replaces all bans. The change takes effect atomically in the last step. */
  *replace(bans: readonly OperatorBan[]): Steps<void> {
    const ends = {
      address: new Map<string, number>(),
      client: new Map<string, number>(),
      user: new Map<string, number>(),
    };
    const ranges: OperatorBan[] = [];
    for (const ban of bans) {
      yield;
      const { kind, name, until } = ban;
      if (kind === "address" && name.includes("/")) ranges.push(ban);
      else ends[kind].set(name, Math.max(until ?? Infinity, ends[kind].get(name) ?? 0));
    }
    const now = this.#wallTime();
    const isInRange = yield* matchAddresses(activeAt(ranges, now).map(({ name }) => name));
    this.#bans = bans;
    this.#ends = ends;
    this.#ranges = ranges;
    this.#setMatcher(isInRange, now);
  }

  /** Returns true if the target is banned. */
  has(kind: BanKind, name: string): boolean {
    if (this.isEmpty) return false;
    const now = this.#wallTime();
    if ((this.#ends[kind].get(name) ?? 0) > now) return true;
    if (kind !== "address") return false;
    if (now >= this.#nextRangeEnd || now < this.#lastRangeEnd) {
      this.#setMatcher(addressMatcher(activeAt(this.#ranges, now).map((range) => range.name)), now);
    }
    return this.#isInRange(name);
  }

  /** Returns true if a client or user, whose name may be qualified, is banned in its tenant or in all tenants. */
  hasInTenant(kind: "client" | "user", name: string): boolean {
    return this.has(kind, name) || this.has(kind, localName(name));
  }

  #setMatcher(isInRange: (address: string) => boolean, now: number): void {
    this.#isInRange = isInRange;
    const ends = this.#ranges.map(({ until }) => until ?? Infinity);
    this.#lastRangeEnd = ends.reduce((last, end) => (end <= now ? Math.max(last, end) : last), -Infinity);
    const next = ends.reduce((first, end) => (end > now ? Math.min(first, end) : first), Infinity);
    this.#nextRangeEnd = Math.max(next, now + pruneMilliseconds);
  }
}

function activeAt(bans: readonly OperatorBan[], now: number): readonly OperatorBan[] {
  return bans.filter(({ until }) => until === null || until > now);
}
