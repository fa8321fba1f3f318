// Keeps the last logins of one shard in a file outside the store, so that a CONNECT needs no commit and the users of a
// fleet take no memory. Lines are appended every ten seconds without fsync: a crash loses only the latest times.
import { appendFile, mkdir, readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import {
  type Clock,
  errorDetail,
  finishInSlices,
  type Logger,
  replaceFileAsync,
  type Steps,
  type Timer,
} from "../../../foundation/base/mod.ts";
import type { LoginHistory, LoginQuery, LoginTimes } from "../../../mqtt/connection/mod.ts";

const flushMilliseconds = 10_000;
/** Tokens and services can accept any number of names. */
const entriesMax = 250_000;
const keyLengthMax = 256;
const uncompactedBytesMin = 1024 * 1024;
const prefixes = { users: "u", certificates: "c" } as const;

/** By prefix and key. */
type Times = Map<string, number>;

/** Options of a {@link LoginLog}. */
export interface LoginLogOptions {
  /** Null: the logins stay in memory. */
  readonly folder: string | null;
  readonly slot: number;
  /** The shards of a process divide the files of former shards among themselves. */
  readonly localShards: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** A {@link LoginHistory} with one line `TIME KEY` per login. */
export class LoginLog implements LoginHistory {
  readonly #options: LoginLogOptions;
  #pending: Times = new Map();
  #previous: Times = new Map();
  #timer: Timer | null = null;
  #writing = Promise.resolve();
  #compactedBytes = 0;
  #isFailing = false;

  constructor(options: LoginLogOptions) {
    this.#options = options;
  }

  add(kind: keyof LoginTimes, key: string, time: number): void {
    if (key.length > keyLengthMax || key.includes("\n")) return;
    const entry = prefixes[kind] + key;
    if (this.#pending.size < entriesMax || this.#pending.has(entry)) this.#pending.set(entry, time);
    this.#schedule();
  }

  async find({ users, certificates }: LoginQuery): Promise<LoginTimes> {
    const wanted = {
      users: new Set(users),
      certificates: typeof certificates === "string" ? null : new Set(certificates),
    };
    const found = { users: new Map<string, number>(), certificates: new Map<string, number>() };
    const visit = (entry: string, time: number): void => {
      const [kind, key] = [entry.startsWith(prefixes.users) ? "users" : "certificates", entry.slice(1)] as const;
      if (wanted[kind]?.has(key) !== false && time > (found[kind].get(key) ?? 0)) found[kind].set(key, time);
    };
    for (const times of [this.#previous, this.#pending]) for (const [entry, time] of times) visit(entry, time);
    if (certificates === "recent") return found;
    await this.#writing;
    for (const file of await this.#files())
      await finishInSlices(visitLines(await readFile(file, "utf8").catch(() => ""), visit));
    return found;
  }

  /** Writes the pending logins. */
  async close(): Promise<void> {
    this.#flush();
    await this.#writing;
  }

  async #files(): Promise<string[]> {
    const { folder, slot, localShards } = this.#options;
    if (folder === null) return [];
    const names = await readdir(folder).catch(() => []);
    return names.filter((name) => Number(name) % localShards === slot % localShards).map((name) => join(folder, name));
  }

  #schedule(): void {
    this.#timer ??= this.#options.clock.after(flushMilliseconds, () => {
      this.#flush();
      if (this.#previous.size > 0) this.#schedule();
    });
  }

  #flush(): void {
    const [{ folder }, times] = [this.#options, this.#pending];
    this.#timer?.cancel();
    this.#timer = null;
    if (folder === null) return;
    [this.#previous, this.#pending] = [times, new Map()];
    if (times.size > 0) this.#writing = this.#writing.then(() => this.#write(folder, times));
  }

  async #write(folder: string, times: Times): Promise<void> {
    const path = join(folder, String(this.#options.slot));
    try {
      await mkdir(folder, { recursive: true, mode: 0o700 });
      await appendFile(path, await finishInSlices(textOf(times)), { mode: 0o600 });
      if ((await stat(path)).size > 2 * this.#compactedBytes + uncompactedBytesMin) await this.#compact(path);
      this.#isFailing = false;
    } catch (error) {
      if (!this.#isFailing)
        this.#options.logger.warn("cannot save the times of the last logins", { error: errorDetail(error) });
      this.#isFailing = true;
    }
  }

  async #compact(path: string): Promise<void> {
    const times: Times = new Map();
    const moveToEnd = (entry: string, time: number): void => {
      times.delete(entry);
      times.set(entry, time);
    };
    await finishInSlices(visitLines(await readFile(path, "utf8"), moveToEnd));
    const latest = times.entries().drop(Math.max(0, times.size - entriesMax));
    const content = Buffer.from(await finishInSlices(textOf(latest)));
    await replaceFileAsync({ path, content, expected: null });
    this.#compactedBytes = content.length;
  }
}

/** Begins with a line break, which ends the part of a line that a full disk has left. */
function* textOf(times: Iterable<readonly [string, number]>): Steps<string> {
  let text = "\n";
  for (const [entry, time] of times) {
    yield;
    text += `${time} ${entry}\n`;
  }
  return text;
}

function* visitLines(text: string, visit: (entry: string, time: number) => void): Steps<void> {
  for (const [, time, entry = ""] of text.matchAll(/\n(\d{1,15}) ([^\n]+)/g)) {
    yield;
    visit(entry, Number(time));
  }
}
