// The commands of `akasa ca` that issue, renew and list device certificates.

import type { X509Certificate } from "node:crypto";
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import {
  deviceNameProblem,
  type MisplacedUser,
  misplacedUserProblem,
  misplacedUsers,
} from "../../../security/authentication/mod.ts";
import { AkasaError, systemClock, systemReason } from "../../../foundation/base/mod.ts";
import {
  type Authority,
  type DeviceRecord,
  DeviceRecords,
  type IssuedCertificate,
  type KeyType,
  loadSigning,
  readAuthority,
  readCertificateFile,
  recordIssued,
} from "../../../network/ca/mod.ts";
import { deviceCaFolderOf, deviceListsIn, managedFolder, mutualTlsKeysOf } from "../../../foundation/config/mod.ts";
import { callApi } from "../api-connection.ts";
import { asOwnerOf } from "../data-owner.ts";
import { changeCredentials } from "../change-credentials.ts";
import { digitsInUse, numberedNames } from "../numbered-names.ts";
import { counted } from "../output/counted.ts";
import { safeText, tableLines } from "../safe-text.ts";
import { type CaOptions, dataDirectoryOf } from "./ca-options.ts";

/** The flags of `akasa ca issue` and `akasa ca renew`. */
export interface IssueOptions extends CaOptions {
  readonly count?: number;
  readonly expiring?: boolean;
  readonly newKey?: boolean;
  readonly csr?: string;
  readonly keyType: KeyType;
  readonly days: number;
  readonly output: string;
}

const batchSize = 250;

/** `akasa ca issue` */
export async function issueDevices(given: readonly string[], options: IssueOptions): Promise<void> {
  const { count, csr, days, output } = options;
  if ((count ?? csr) !== undefined && given.length > 1)
    throw new AkasaError("usage", "--count and --csr need exactly one name");
  const records = recordsOf(options);
  if (count === undefined) return issue({ added: [...new Set(given)], renewed: [] }, records, options);
  const [prefix = ""] = given;
  const fleet = numberedNames(prefix, count, digitsInUse(prefix, count, [...(records?.byName.keys() ?? [])]));
  const added = fleet.filter((name) => records?.knows(name) !== true);
  // Repeating a command with few --days must not renew the certificates that it has just issued.
  const [due, limit] = [new Set(records?.dueNames()), systemClock.wallTime() + (days - 0.5) * 86_400_000];
  const renewed = fleet.filter((name) => due.has(name) && (records?.expiryOf(name) ?? Infinity) < limit);
  await issue({ added, renewed }, records, options);
  const written = added.length + renewed.length;
  const renewals = renewed.length === 0 ? "" : `, including ${counted(renewed.length, "renewal")}`;
  if (options.json !== true)
    process.stdout.write(
      `Wrote ${written} certificates to ${output}${renewals}; ${count - written} were issued before.\n`,
    );
}

/** `akasa ca renew`, with names or `--expiring` */
export async function renewDevices(given: readonly string[], options: IssueOptions): Promise<void> {
  const records = recordsOf(options);
  const unknown = given.find((name) => (records?.expiryOf(name) ?? null) === null);
  if (unknown !== undefined)
    throw new AkasaError(
      "usage",
      `${safeText(unknown)} is revoked or not listed; akasa ca issue gives it a new certificate`,
    );
  const due = options.expiring === true ? (records?.dueNames() ?? []) : [];
  const renewed = [...new Set([...given, ...due])];
  if (renewed.length > 0) await issue({ added: [], renewed }, records, options);
  if (options.expiring === true && options.json !== true)
    process.stdout.write(`Renewed ${counted(renewed.length, "certificate")} in ${options.output}.\n`);
}

/** `akasa ca list` */
export function listDevices(options: CaOptions & Pick<IssueOptions, "expiring">): void {
  const records = recordsOf(options);
  const due = new Set(records?.dueNames());
  const isShown = ({ name, state }: DeviceRecord): boolean =>
    options.expiring !== true || (due.has(name) && state !== "revoked");
  printCertificates(records?.all.filter(isShown) ?? [], options);
}

async function issue(
  { added, renewed }: Readonly<Record<"added" | "renewed", readonly string[]>>,
  records: DeviceRecords | null,
  options: IssueOptions,
): Promise<void> {
  const { csr, keyType, days, output } = options;
  const [directory, names] = [dataDirectoryOf(options), [...added, ...renewed]];
  const kept = options.newKey === true || records === null ? null : keysInUse(renewed, records, output);
  for (const name of names) if (kept?.has(name) !== true) checkNew(name, options);
  // A renewal opens no further access, and one reported device must not keep a fleet from being renewed.
  const [misplaced] = added.length === 0 ? [] : await findMisplaced(directory, added);
  if (misplaced !== undefined) throw new AkasaError("usage", safeText(misplacedUserProblem(misplaced)));
  const { issueDevice, keyOfRequest, newKey } = await loadSigning();
  const requested = csr === undefined ? null : await keyOfRequest(csr);
  const authority = await deviceAuthority(directory, options);
  const sign = async (name: string): Promise<IssuedCertificate> => {
    const old = kept?.get(name);
    if (old?.verify(authority.certificate.publicKey) === false)
      throw new AkasaError(
        "usage",
        `${basePathOf(name, output)}.crt is from another CA; move it away, or use --output`,
      );
    const key = requested ?? old?.publicKey ?? (await newKey(keyType));
    return issueDevice(authority, {
      name,
      key,
      days,
      now: systemClock.wallTime(),
      serial: records?.serialFor(name) ?? null,
    });
  };
  for (let start = 0; start < names.length; start += batchSize) {
    const batch = await Promise.all(names.slice(start, start + batchSize).map(sign));
    await save(batch, directory, output);
    for (const { record, key } of batch) {
      const base = basePathOf(record.name, output);
      const files = { certFile: `${base}.crt`, ...(key === null ? {} : { keyFile: `${base}.key` }) };
      if (options.json === true) process.stdout.write(`${JSON.stringify({ ...record, ...files })}\n`);
      else if ((options.count ?? options.expiring) === undefined)
        process.stdout.write(`Wrote ${Object.values(files).join(" and ")}.\n`);
    }
  }
}

/** Prefers the running broker, whose configuration can be anywhere. */
async function findMisplaced(dataDir: string, userNames: readonly string[]): Promise<readonly MisplacedUser[]> {
  try {
    const response = await callApi({ dataDir }, "/certificates/check", { method: "POST", json: { userNames } });
    return ((await response.json()) as { readonly items: readonly MisplacedUser[] }).items;
  } catch {
    // The broker is stopped, has not joined its cluster yet, or is of an earlier release.
    const { configuredSources, sourcesBeside } = await import("../users/local-register.ts");
    const sources = configuredSources(dataDir) ?? sourcesBeside(join(dataDir, managedFolder, "passwords"));
    return misplacedUsers(sources, userNames);
  }
}

/** Finds the certificates in the output folder whose keys a renewal keeps. The key of a revoked one may be stolen. */
function keysInUse(names: readonly string[], records: DeviceRecords, output: string): Map<string, X509Certificate> {
  const found = new Map<string, X509Certificate>();
  for (const name of names) {
    const file = `${basePathOf(name, output)}.crt`;
    if (!existsSync(file)) continue;
    const certificate = readCertificateFile(file);
    const record = records.byName.get(name)?.find(({ serial }) => serial === certificate.serialNumber.toLowerCase());
    if (record !== undefined && record.state !== "revoked") found.set(name, certificate);
  }
  return found;
}

function checkNew(name: string, { csr, output }: IssueOptions): void {
  const problem = deviceNameProblem(name);
  if (problem !== null) throw new AkasaError("usage", `${safeText(name)}: ${problem}`);
  const files = [".crt", ...(csr === undefined ? [".key"] : [])].map((end) => basePathOf(name, output) + end);
  const taken = files.find((file) => existsSync(file));
  if (taken !== undefined)
    throw new AkasaError(
      "usage",
      `${taken} exists; move it away, or use --output. To keep a key, use akasa ca renew NAME`,
    );
}

/** Reads the device CA, or creates it for the first certificate. */
async function deviceAuthority(directory: string, { caKey }: CaOptions): Promise<Authority> {
  const folder = deviceCaFolderOf(directory);
  if (existsSync(folder) || caKey !== undefined) return readAuthority(folder, caKey);
  const { newAuthority, saveAuthority } = await loadSigning();
  const authority = await newAuthority("device", "rsa", systemClock.wallTime());
  await asOwnerOf(directory, () => saveAuthority(folder, "device", authority));
  const keys = Object.entries(mutualTlsKeysOf(directory)).map(
    ([key, value]) => `    ${key}: ${JSON.stringify(value)}\n`,
  );
  process.stderr.write(`Created the device CA. To require its certificates, add to a TLS listener:\n${keys.join("")}`);
  return authority;
}

/** A certificate gets its file name only after it is recorded, so that every certificate in use is listed. */
async function save(batch: readonly IssuedCertificate[], directory: string, output: string): Promise<void> {
  using undo = new DisposableStack();
  const create = (path: string, text: string, mode: number): void => {
    writeFileSync(path, text, { flag: "wx", mode });
    undo.defer(() => rmSync(path, { force: true }));
  };
  const stagedPathOf = ({ serial }: DeviceRecord): string => join(output, `.${serial}.tmp`);
  try {
    mkdirSync(output, { recursive: true, mode: 0o700 });
    for (const { record, certificate, key } of batch) {
      create(stagedPathOf(record), certificate, 0o644);
      if (key !== null) create(`${basePathOf(record.name, output)}.key`, key, 0o600);
    }
  } catch (cause) {
    throw new AkasaError("file_unwritable", `${output}: cannot be written (${systemReason(cause)})`, { cause });
  }
  const records = batch.map(({ record }) => record);
  const { issued } = deviceListsIn(deviceCaFolderOf(directory));
  await asOwnerOf(directory, () => changeCredentials(issued, (file) => recordIssued(file, records)));
  undo.move();
  for (const record of records) renameSync(stagedPathOf(record), `${basePathOf(record.name, output)}.crt`);
}

/** Percent-encodes the characters of a name that mean something in a path. */
function basePathOf(name: string, output: string): string {
  const encode = (character: string): string => `%${Buffer.from(character).toString("hex").toUpperCase()}`;
  return join(output, name.replaceAll(/^\.|[%/\\:*?"<>|]/g, encode));
}

function recordsOf(options: CaOptions): DeviceRecords | null {
  return DeviceRecords.read(deviceCaFolderOf(dataDirectoryOf(options)), systemClock.wallTime());
}

/** Prints a table, or one line of JSON per certificate. */
export function printCertificates(records: readonly DeviceRecord[], { json }: CaOptions): void {
  const rows = records.map(({ name, serial, expires, state }) => [name, serial, expires.slice(0, 10), state]);
  const lines =
    json === true
      ? records.map((record) => JSON.stringify(record))
      : tableLines([["NAME", "SERIAL", "EXPIRES", "STATE"], ...rows]);
  process.stdout.write(lines.map((line) => `${line}\n`).join(""));
}
