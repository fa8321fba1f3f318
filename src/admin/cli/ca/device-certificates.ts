// The commands of `akasa ca` for device certificates.

import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { userNameProblem } from "../../../security/authentication/mod.ts";
import { AkasaError, systemClock, systemReason } from "../../../foundation/base/mod.ts";
import {
  type Authority,
  type DeviceRecord,
  deviceRecordsOf,
  type KeyType,
  loadSigning,
  readAuthority,
  recordIssued,
  recordRevoked,
} from "../../../network/ca/mod.ts";
import { deviceCaFolderOf, deviceListsIn, mutualTlsKeysOf } from "../../../foundation/config/mod.ts";
import { serialOfLine } from "../../../network/listener/mod.ts";
import { asOwnerOf } from "../data-owner.ts";
import { changeCredentials } from "../change-credentials.ts";
import { digitsInUse, numberedNames } from "../numbered-names.ts";
import { safeText, tableLines } from "../safe-text.ts";
import { type CaOptions, dataDirectoryOf } from "./ca-options.ts";

interface IssueOptions extends CaOptions {
  readonly count?: number;
  readonly csr?: string;
  readonly keyType: KeyType;
  readonly days: number;
  readonly output: string;
}

/** A certificate with its key as PEM. The key is null if it stays on the device. */
interface Issued {
  readonly record: DeviceRecord;
  readonly certificate: string;
  readonly key: string | null;
}

const batchSize = 250;
/** RFC 5280 appendix A limits a common name to 64 characters, and small TLS libraries count bytes. */
const nameBytesMax = 64;

/** `akasa ca issue` */
export async function issueDevices(given: readonly string[], options: IssueOptions): Promise<void> {
  const { csr, keyType, days, output, count } = options;
  const directory = dataDirectoryOf(options);
  const names = namesToIssue(given, recordsIn(directory), options);
  const { keyOfRequest, newKey, pemOf, signDevice } = await loadSigning();
  const requested = csr === undefined ? null : await keyOfRequest(csr);
  const authority = await deviceAuthority(directory, options);
  const issue = async (name: string): Promise<Issued> => {
    const key = requested ?? (await newKey(keyType));
    const signed = await signDevice(authority, { name, key, days, now: systemClock.wallTime() });
    const [serial, expires] = [signed.serialNumber.toLowerCase(), signed.validToDate.toISOString()];
    const record = { name, serial, expires, state: "valid" } as const;
    return { record, certificate: signed.toString(), key: requested === null ? pemOf(key) : null };
  };
  for (let start = 0; start < names.length; start += batchSize) {
    const batch = await Promise.all(names.slice(start, start + batchSize).map(issue));
    await save(batch, directory, output);
    for (const { record, key } of batch) {
      const base = basePathOf(record.name, output);
      const files = { certFile: `${base}.crt`, ...(key === null ? {} : { keyFile: `${base}.key` }) };
      if (options.json === true) process.stdout.write(`${JSON.stringify({ ...record, ...files })}\n`);
      else if (count === undefined) process.stdout.write(`Wrote ${Object.values(files).join(" and ")}.\n`);
    }
  }
  if (count !== undefined && options.json !== true)
    process.stdout.write(
      `Wrote ${names.length} certificates to ${output}; ${count - names.length} were issued before.\n`,
    );
}

/** `akasa ca list` */
export function listDevices(options: CaOptions): void {
  print(recordsIn(dataDirectoryOf(options)), options);
}

/** `akasa ca revoke` */
export async function revokeDevices(
  given: readonly string[],
  options: CaOptions & { readonly serial?: boolean },
): Promise<void> {
  const directory = dataDirectoryOf(options);
  const field = options.serial === true ? "serial" : "name";
  const known = Map.groupBy(recordsIn(directory), (record) => record[field]);
  const records = [...new Set(given)].flatMap((text) => {
    const found = known.get(field === "serial" ? (serialOfLine(text) ?? "") : text);
    if (found === undefined)
      throw new AkasaError("usage", `no certificate has the ${field} ${safeText(text)}; nothing was revoked`);
    return found.map((record) => ({ ...record, state: "revoked" }) as const);
  });
  await changeList(directory, "revoked", (file) => recordRevoked(file, records, systemClock.wallTime()));
  print(records, options);
}

function namesToIssue(given: readonly string[], records: readonly DeviceRecord[], options: IssueOptions): string[] {
  const { count, csr, output } = options;
  const [prefix = ""] = given;
  if ((count ?? csr) !== undefined && given.length > 1)
    throw new AkasaError("usage", "--count and --csr need exactly one name");
  const known = new Set(records.map(({ name }) => name));
  const names =
    count === undefined
      ? [...new Set(given)]
      : numberedNames(prefix, count, digitsInUse(prefix, count, [...known])).filter((name) => !known.has(name));
  for (const name of names) {
    const isLong = Buffer.byteLength(name) > nameBytesMax;
    const problem = isLong ? `a name has at most ${nameBytesMax} bytes` : userNameProblem(name);
    if (problem !== null) throw new AkasaError("usage", `${safeText(name)}: ${problem}`);
    const files = [".crt", ...(csr === undefined ? [".key"] : [])].map((end) => basePathOf(name, output) + end);
    const taken = files.find((file) => existsSync(file));
    if (taken !== undefined) throw new AkasaError("usage", `${taken} exists; move it away, or use --output`);
  }
  return names;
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

/** A certificate gets its file name only after it is recorded, so that every certificate in use can be revoked. */
async function save(batch: readonly Issued[], directory: string, output: string): Promise<void> {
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
  await changeList(directory, "issued", (file) => recordIssued(file, records));
  undo.move();
  for (const record of records) renameSync(stagedPathOf(record), `${basePathOf(record.name, output)}.crt`);
}

async function changeList(directory: string, list: "issued" | "revoked", edit: (file: string) => void): Promise<void> {
  await asOwnerOf(directory, () => changeCredentials(deviceListsIn(deviceCaFolderOf(directory))[list], edit));
}

/** Percent-encodes the characters of a name that mean something in a path. */
function basePathOf(name: string, output: string): string {
  const encode = (character: string): string => `%${Buffer.from(character).toString("hex").toUpperCase()}`;
  return join(output, name.replaceAll(/^\.|[%/\\:*?"<>|]/g, encode));
}

function recordsIn(directory: string): DeviceRecord[] {
  const folder = deviceCaFolderOf(directory);
  return existsSync(folder) ? deviceRecordsOf(folder, systemClock.wallTime()) : [];
}

function print(records: readonly DeviceRecord[], { json }: CaOptions): void {
  const rows = records.map(({ name, serial, expires, state }) => [name, serial, expires.slice(0, 10), state]);
  const lines =
    json === true
      ? records.map((record) => JSON.stringify(record))
      : tableLines([["NAME", "SERIAL", "EXPIRES", "STATE"], ...rows]);
  process.stdout.write(lines.map((line) => `${line}\n`).join(""));
}
