// Keeps root from leaving files that the broker's user cannot open, and from approving files that this user cannot
// read. Data that root has created stays with root, so a container that has always run as root is not affected.

import { accessSync, constants, lchownSync, lstatSync, readdirSync, readFileSync, type Stats, statSync } from "node:fs";
import { userInfo } from "node:os";
import { join, resolve } from "node:path";
import { isSea } from "node:sea";
import { shellWord, systemReason } from "../../foundation/base/mod.ts";
import {
  acmeAddressOf,
  acmeChallengeOf,
  clientListeners,
  type Config,
  managedFolder,
  parseListenerAddress,
} from "../../foundation/config/mod.ts";
import { ExitCode } from "./exit-code.ts";
import { CommandError } from "./report-error.ts";

/** The owner of a data directory. */
interface Account {
  readonly uid: number;
  readonly gid: number;
  /** Null if the system has no account with this ID, as is common in containers. */
  readonly login: { readonly username: string; readonly homedir: string } | null;
}

/** The first of these entries that exists shows who owns the data. The directory itself may be a mounted volume. */
const ownerMarks = ["FORMAT", managedFolder, "."];

/**
 * If root runs a command on another user's data, becomes that user for the rest of the process.
 * @param ports the ports on which the process will listen
 * @returns true if the user has changed
 * @throws CommandError with the command to run instead, if this process cannot work as that user
 */
export function becomeOwnerOf(directory: string, ports: readonly number[] = []): boolean {
  if (process.geteuid?.() !== 0) return false;
  const owner = ownerMarks.map((name) => statOf(join(directory, name))).find((found) => found !== null);
  if (owner === undefined) return false;
  if (owner.uid === 0) {
    warnOfRootData(directory);
    return false;
  }
  const refusal = (reason: string, command: string): CommandError => {
    const program = isSea() ? [process.execPath] : process.argv.slice(0, 2);
    const words = [...program, ...process.argv.slice(2)].map(shellWord).join(" ");
    return new CommandError(
      ExitCode.usage,
      `${directory}: belongs to user ${owner.uid}, ${reason}\n  ${command} ${words}`,
    );
  };
  const sudo = `sudo -u '#${owner.uid}'`;
  let account: Account;
  try {
    account = accountOf(owner);
    switchTo(account);
  } catch (error) {
    throw refusal(`and this process cannot become that user (${systemReason(error)}). Run it as that user:`, sudo);
  }
  // Most modules are loaded later.
  if (!isAllowed(import.meta.filename, constants.R_OK)) {
    const advice = isSea() ? "Run:" : "Make it readable, or install Akasa elsewhere. Then run:";
    throw refusal(`who cannot read the program in ${import.meta.dirname}. ${advice}`, sudo);
  }
  const port = ports.find(isPrivileged);
  if (port !== undefined) {
    const user = `--reuid=${account.uid} --regid=${account.gid} --${account.login === null ? "clear" : "init"}-groups`;
    const command = `sudo setpriv ${user} --inh-caps=+net_bind_service --ambient-caps=+net_bind_service`;
    throw refusal(`who may not listen on port ${port}. Start the service, or run:`, command);
  }
  process.stderr.write(`akasa: running as user ${account.login?.username ?? account.uid}, who owns ${directory}\n`);
  return true;
}

/**
 * If root changes another user's data directory, acts as that user. The broker can then read the new files, and a
 * link in the directory cannot redirect a write of root.
 */
export async function asOwnerOf<Result>(directory: string, run: () => Result | Promise<Result>): Promise<Result> {
  const owner = statSync(directory, { throwIfNoEntry: false });
  if (process.geteuid?.() !== 0 || owner === undefined || owner.uid === 0) return run();
  const group = process.getegid?.() ?? 0;
  process.setegid?.(owner.gid);
  process.seteuid?.(owner.uid);
  try {
    return await run();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(group);
  }
}

function warnOfRootData(directory: string): void {
  const { uid = 0 } = statOf(directory) ?? {};
  if (uid === 0) return;
  const advice = `Before that user starts the broker, run: ${chownCommand(uid, directory)}`;
  process.stderr.write(
    `akasa: warning: ${directory} belongs to user ${uid}, but its data belongs to root. ${advice}\n`,
  );
}

/** Prefers the account's group to the file's group, which is still root after `chown USER`. */
function accountOf({ uid, gid }: Stats): Account {
  // Node.js can only look up the effective user.
  process.seteuid?.(uid);
  try {
    const login = userInfo();
    return { uid, gid: login.gid, login };
  } catch {
    // The ID has no account.
    return { uid, gid, login: null };
  } finally {
    process.seteuid?.(0);
  }
}

function switchTo({ uid, gid, login }: Account): void {
  if (login === null) process.setgroups?.([gid]);
  else {
    // The function is documented, but missing from the type declarations of Node.js.
    (process as { initgroups?: (user: string, group: number) => void }).initgroups?.(login.username, gid);
    Object.assign(process.env, { HOME: login.homedir, USER: login.username, LOGNAME: login.username });
  }
  process.setgid?.(gid);
  process.setuid?.(uid);
}

/** Returns the ports of a broker's listeners and of its ACME challenge. */
export function portsOf({ listeners, acme }: Config): number[] {
  return [
    ...clientListeners(listeners).map(({ settings }) => settings.addr),
    ...(listeners.http === null ? [] : [listeners.http.addr]),
    ...(acme === null || acmeChallengeOf(acme) === "dns-01" ? [] : [acmeAddressOf(acme)]),
  ]
    .map((text) => parseListenerAddress(text))
    .flatMap((address) => (address === null || address.kind === "unix" ? [] : [address.port]));
}

function isPrivileged(port: number): boolean {
  if (port === 0 || process.platform !== "linux") return false;
  const setting = "/proc/sys/net/ipv4/ip_unprivileged_port_start";
  return port < (isAllowed(setting, constants.R_OK) ? Number(readFileSync(setting, "utf8")) : 1024);
}

/**
 * Looks for files that root has left in the store of the current user.
 * @throws CommandError with the command that returns the files to the user
 */
export function requireOwnFiles(directory: string): void {
  const uid = process.geteuid?.() ?? 0;
  if (uid === 0 || statOf(directory)?.uid !== uid) return;
  const { R_OK, W_OK } = constants;
  const store = join(directory, "store");
  const isForeign = (path: string, mode: number): boolean => statOf(path)?.uid === 0 && !isAllowed(path, mode);
  const foreign =
    // An operator may have made these read-only on purpose.
    ownerMarks.map((name) => join(directory, name)).find((path) => isForeign(path, R_OK)) ??
    [store, ...entriesOf(store)].find((path) => isForeign(path, R_OK | W_OK));
  if (foreign === undefined) return;
  throw new CommandError(ExitCode.config, `${foreign}: belongs to root; run: ${chownCommand(uid, directory)}`);
}

/** If root has created a file or a tree for another user's directory, gives it to that user. Follows no links. */
export function giveToOwnerOf(directory: string, path: string): void {
  const owner = process.geteuid?.() === 0 ? statOf(directory) : null;
  if (owner === null || owner.uid === 0) return;
  for (const entry of entriesOf(path)) giveToOwnerOf(directory, entry);
  if (lstatSync(path, { throwIfNoEntry: false })?.uid === 0) lchownSync(path, owner.uid, owner.gid);
}

/** The final slash makes chown follow a link to the directory. */
function chownCommand(uid: number, directory: string): string {
  return `sudo chown -R ${uid} ${shellWord(`${resolve(directory)}/`)}`;
}

function entriesOf(path: string): string[] {
  if (!isAllowed(path, constants.R_OK) || !lstatSync(path).isDirectory()) return [];
  return readdirSync(path)
    .filter((name) => name !== "lost+found")
    .map((name) => join(path, name));
}

function statOf(path: string): Stats | null {
  try {
    return statSync(path);
  } catch {
    // The command reports an unusable path when it opens the path.
    return null;
  }
}

function isAllowed(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return true;
  } catch {
    // The caller handles every reason alike.
    return false;
  }
}
