// The commands of `akasa ca` that issue, renew and list device certificates.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { deviceNameProblem } from "../../../security/authentication/mod.ts";
import { asciiJson, AkasaError, systemClock } from "../../../foundation/base/mod.ts";
import {
  type Authority,
  defaultDeviceDays,
  type DeviceRecord,
  DeviceRecords,
  deviceRenewalDays,
  type Holder,
  isDue,
  keyOfTemplate,
  type KeyType,
  keyTypeOf,
  loadSigning,
  longestLived,
  readAuthority,
  readCertificateFile,
  recordIssued,
  type RenewalTemplate,
  templateOf,
} from "../../../network/ca/mod.ts";
import { deviceCaFolderOf, deviceListsIn, managedFolder, mutualTlsKeysOf } from "../../../foundation/config/mod.ts";
import type { CredentialPlan, RegisteredUser } from "../../http/mod.ts";
import { callApi, InvalidRequestError, listItems } from "../api-connection.ts";
import { asOwnerOf } from "../data-owner.ts";
import { changeCredentials } from "../change-credentials.ts";
import { digitsInUse, numberedNames } from "../numbered-names.ts";
import { counted } from "../output/counted.ts";
import { ExitCode } from "../exit-code.ts";
import { CommandError, exitCodeOf } from "../report-error.ts";
import { safeText, tableLines } from "../safe-text.ts";
import { type CaOptions, dataDirectoryOf } from "./ca-options.ts";
import { basePathOf, type PlacedCertificate, recordAt, saveCertificates } from "./device-folder.ts";

/** The flags of `akasa ca issue` and `akasa ca renew`. */
export interface IssueOptions extends CaOptions {
  readonly count?: number;
  readonly expiring?: boolean;
  readonly newKey?: boolean;
  readonly csr?: string;
  readonly tenant?: string;
  readonly keyType?: KeyType;
  readonly days?: number;
  readonly output: string;
}

/** One certificate to sign. */
interface Order {
  readonly user: Holder;
  /** The path of its files, without their extensions. */
  readonly base: string;
  /** Null for a first certificate. */
  readonly template: RenewalTemplate | null;
}

/** The certificates to sign, and why other devices get no certificate. */
interface Renewals {
  readonly orders: Order[];
  readonly problems: AkasaError[];
}

const batchSize = 250;
const usersPerRequest = 10_000;

/** `akasa ca issue` */
export async function issueDevices(given: readonly string[], options: IssueOptions): Promise<void> {
  const { count, csr, days = defaultDeviceDays, output, tenant } = options;
  if ((count ?? csr) !== undefined && given.length > 1) throw usage("--count and --csr need exactly one name");
  const records = recordsOf(options);
  const [prefix = ""] = given;
  const names =
    count === undefined
      ? [...new Set(given)]
      : numberedNames(prefix, count, digitsInUse(prefix, count, [...(records?.byName.keys() ?? [])]));
  const plans = await plan(
    names.map((userName) => ({ userName, tenant })),
    { renews: false },
    options,
  );
  const orderOf = (user: CredentialPlan): Order => {
    if (user.problem !== undefined) throw usage(user.problem);
    return { user, base: basePathOf(user, output, records), template: null };
  };
  if (count === undefined) return issue(plans.map(orderOf), records, options);
  // Without --tenant, a certificate that names no tenant counts too, as does the tenant of a removed user.
  const knownAs = (user: Holder): Holder | undefined => {
    const tenants =
      tenant === undefined ? [user.tenant, undefined, records?.byName.get(user.userName)?.at(-1)?.tenant] : [tenant];
    return tenants.map((each) => ({ userName: user.userName, tenant: each })).find((holder) => records?.knows(holder));
  };
  const added = plans.filter((user) => knownAs(user) === undefined).map(orderOf);
  // Repeating a command with few --days must not renew the certificates that it has just issued.
  const limit = systemClock.wallTime() + Math.min(deviceRenewalDays, days - 0.5) * 86_400_000;
  const due = plans
    .flatMap((user) => knownAs(user) ?? [])
    .filter((holder) => Date.parse(longestLived(records?.of(holder) ?? [])?.expires ?? "") < limit);
  const { orders, problems } = await renewalsOf(due, records, options);
  await issue([...added, ...orders], records, { ...options, days });
  const written = added.length + orders.length;
  const renewals = orders.length === 0 ? "" : `, including ${counted(orders.length, "renewal")}`;
  if (options.json !== true)
    process.stdout.write(
      `Wrote ${written} certificates to ${output}${renewals}; ${count - written} were issued before.\n`,
    );
  failWith(problems, ExitCode.failure);
}

/** `akasa ca renew`, with names or `--expiring` */
export async function renewDevices(given: readonly string[], options: IssueOptions): Promise<void> {
  const { tenant, expiring, output } = options;
  const records = recordsOf(options);
  const named = await renewalsOf(
    Array.from(new Set(given), (userName) => ({ userName, tenant })),
    records,
    options,
  );
  failWith(named.problems, exitCodeOf(named.problems[0]));
  const holders = expiring === true ? dueHolders(records) : [];
  // One device with a problem must not keep a fleet from being renewed.
  const due = await renewalsOf(
    holders.filter((holder) => holder.tenant === (tenant ?? holder.tenant)),
    records,
    options,
  );
  const orders = [...new Map([...due.orders, ...named.orders].map((order) => [order.base, order])).values()];
  if (orders.length > 0) await issue(orders, records, options);
  if (expiring === true && options.json !== true)
    process.stdout.write(`Renewed ${counted(orders.length, "certificate")} in ${output}.\n`);
  if (options.days === undefined && orders.some(({ template }) => (template?.days ?? Infinity) <= deviceRenewalDays))
    process.stderr.write(
      `akasa: a lifetime of up to ${deviceRenewalDays} days is always reported as expiring; see --days\n`,
    );
  failWith(due.problems, ExitCode.failure);
}

/** `akasa ca list` */
export async function listDevices(options: CaOptions & Pick<IssueOptions, "expiring">): Promise<void> {
  const records = recordsOf(options);
  if (options.expiring !== true || records === null) return printCertificates(records?.all ?? [], options);
  const due = dueHolders(records).flatMap((holder) => records.of(holder));
  try {
    const users = listItems<RegisteredUser>({ dataDir: dataDirectoryOf(options) }, "/users", { expiring: "true" });
    for await (const { certificates = [] } of users) due.push(...certificates);
  } catch {
    // Only a running broker knows which renewed devices still use their old certificates.
  }
  const serials = new Set(due.map(({ serial }) => serial));
  return printCertificates(
    records.all.filter(({ serial, state }) => serials.has(serial) && state !== "revoked"),
    options,
  );
}

function dueHolders(records: DeviceRecords | null): Holder[] {
  return records?.holders().filter((holder) => isDue(longestLived(records.of(holder)), systemClock.wallTime())) ?? [];
}

async function renewalsOf(
  users: readonly Holder[],
  records: DeviceRecords | null,
  options: IssueOptions,
): Promise<Renewals> {
  const result: Renewals = { orders: [], problems: [] };
  for (const user of await plan(users, { renews: true }, options)) {
    try {
      result.orders.push(renewalOf(user, records, options));
    } catch (error) {
      if (!(error instanceof AkasaError)) throw error;
      result.problems.push(error);
    }
  }
  return result;
}

/** @throws AkasaError if the device cannot be renewed */
function renewalOf(user: CredentialPlan, records: DeviceRecords | null, options: IssueOptions): Order {
  if (user.problem !== undefined) throw usage(user.problem);
  const { userName } = user;
  // A device that moves into a tenant keeps the key and the files of its certificate without a tenant.
  const holder = longestLived(records?.of(user) ?? []) === undefined ? { userName } : user;
  const base = basePathOf(holder, options.output, records);
  // The file comes first, because its key is beside it. The key of a revoked certificate may be stolen.
  const hasFile = (recordAt(base, userName, records)?.state ?? "revoked") !== "revoked";
  const template = hasFile ? templateOf(readCertificateFile(`${base}.crt`)) : (records?.templateFor(holder) ?? null);
  if (options.newKey === true) return { user, base, template };
  if (!hasFile && existsSync(`${base}.crt`))
    throw usage(`${base}.crt is revoked or not listed; move it away, or use --output`);
  if (template === null)
    throw usage(`the key of ${userName} is not recorded; copy its certificate to ${base}.crt, or add --new-key`);
  if ((records?.templateFor(holder) ?? template).publicKey !== template.publicKey) warnOfEarlierKey(userName, base);
  return { user, base, template };
}

/** Only the operator knows whether the device has received its new key. */
function warnOfEarlierKey(userName: string, base: string): void {
  const problem = `renewing the key in ${base}.crt, but the newest certificate of ${userName} has another key`;
  const advice = "if the device uses that key, revoke this renewal with --serial, move its files away, and renew again";
  process.stderr.write(`akasa: warning: ${safeText(problem)}; ${advice}\n`);
}

async function issue(orders: readonly Order[], records: DeviceRecords | null, options: IssueOptions): Promise<void> {
  const directory = dataDirectoryOf(options);
  const keptKeyOf = ({ template }: Order): RenewalTemplate | null => (options.newKey === true ? null : template);
  for (const order of orders) if (keptKeyOf(order) === null) checkNew(order, records, options);
  const { issueDevice, keyOfRequest, newKey } = await loadSigning();
  const requested = options.csr === undefined ? null : await keyOfRequest(options.csr);
  const authority = await deviceAuthority(directory, options);
  const sign = async (order: Order): Promise<PlacedCertificate> => {
    const [{ user, base, template }, kept] = [order, keptKeyOf(order)];
    const file = `${base}.crt`;
    if (kept !== null && existsSync(file) && !readCertificateFile(file).verify(authority.certificate.publicKey))
      throw usage(`${file} is from another CA; move it away, or use --output`);
    const key =
      requested ?? (kept === null ? await newKey(options.keyType ?? keyTypeOf(template)) : keyOfTemplate(kept));
    const days = options.days ?? template?.days ?? defaultDeviceDays;
    const subject = { name: user.userName, tenant: user.tenant, key, days, serial: records?.serialFor(user) ?? null };
    return { ...(await issueDevice(authority, { ...subject, now: systemClock.wallTime() })), base };
  };
  const { issued } = deviceListsIn(deviceCaFolderOf(directory));
  for (let start = 0; start < orders.length; start += batchSize) {
    const batch = await Promise.all(orders.slice(start, start + batchSize).map(sign));
    await saveCertificates(batch, () =>
      asOwnerOf(directory, () => changeCredentials(issued, (file) => recordIssued(file, batch))),
    );
    for (const certificate of batch) printIssued(certificate, records, options);
  }
}

function printIssued(
  { record, key, base }: PlacedCertificate,
  records: DeviceRecords | null,
  options: IssueOptions,
): void {
  const files = { certFile: `${base}.crt`, ...(key === null ? {} : { keyFile: `${base}.key` }) };
  const isSingle = (options.count ?? options.expiring) === undefined;
  if (options.json === true) process.stdout.write(`${asciiJson({ ...record, ...files })}\n`);
  else if (isSingle) process.stdout.write(`Wrote ${Object.values(files).join(" and ")}.\n`);
  if (!isSingle || record.tenant === undefined) return;
  process.stderr.write(`${safeText(record.name)} logs in as a user of the tenant ${record.tenant}.\n`);
  const outside = records?.of({ userName: record.name }).filter(({ state }) => state !== "revoked") ?? [];
  if (outside.length === 0) return;
  const command = `akasa ca revoke --serial ${outside.map(({ serial }) => serial).join(" ")}`;
  process.stderr.write(`The name also has a certificate without a tenant. Once that is replaced, run: ${command}\n`);
}

/** Prefers the running broker, whose configuration can be anywhere. */
async function plan(
  users: readonly Holder[],
  { renews }: { renews: boolean },
  options: CaOptions,
): Promise<CredentialPlan[]> {
  const dataDir = dataDirectoryOf(options);
  const plans: CredentialPlan[] = [];
  try {
    while (plans.length < users.length) {
      const json = { users: users.slice(plans.length, plans.length + usersPerRequest), renews };
      const response = await callApi({ dataDir }, "/certificates/check", { method: "POST", json });
      plans.push(...((await response.json()) as { readonly items: readonly CredentialPlan[] }).items);
    }
    return plans;
  } catch (error) {
    if (error instanceof InvalidRequestError) throw usage(error.message);
    // The broker is stopped, or has not joined its cluster yet.
    const { configuredSources, fileChanges, sourcesBeside } = await import("../users/local-register.ts");
    const sources = configuredSources(dataDir) ?? sourcesBeside(join(dataDir, managedFolder, "passwords"));
    return fileChanges.planCertificates({ sources, users, renews });
  }
}

/** Only the files of a revoked device are replaced. */
function checkNew({ user, base }: Order, records: DeviceRecords | null, { csr }: IssueOptions): void {
  const { userName } = user;
  const problem = deviceNameProblem(userName);
  if (problem !== null) throw usage(`${userName}: ${problem}`);
  const taken = [`${base}.crt`, ...(csr === undefined ? [`${base}.key`] : [])].find((file) => existsSync(file));
  if (taken === undefined) return;
  const isRenewable = longestLived(records?.of(user) ?? []) !== undefined;
  if (!isRenewable && records?.byName.has(userName) === true && recordAt(base, userName, records)?.state === "revoked")
    return;
  const renewal = isRenewable ? ". To keep a key, use akasa ca renew NAME" : "";
  throw usage(`${taken} exists; move it away, or use --output${renewal}`);
}

function failWith(problems: readonly AkasaError[], exitCode: ExitCode): void {
  if (problems.length > 0) throw new CommandError(exitCode, problems.map(({ message }) => message).join("\n"));
}

function usage(problem: string): AkasaError {
  return new AkasaError("usage", safeText(problem));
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

function recordsOf(options: CaOptions): DeviceRecords | null {
  return DeviceRecords.read(deviceCaFolderOf(dataDirectoryOf(options)), systemClock.wallTime());
}

/** Prints a table, or one line of JSON per certificate. */
export function printCertificates(records: readonly DeviceRecord[], { json }: CaOptions): void {
  const width = records.some(({ tenant }) => tenant !== undefined) ? 5 : 4;
  const rows = records.map(({ name, serial, expires, state, tenant = "" }) => [
    name,
    serial,
    expires.slice(0, 10),
    state,
    tenant,
  ]);
  const lines =
    json === true
      ? records.map((record) => JSON.stringify(record))
      : tableLines([["NAME", "SERIAL", "EXPIRES", "STATE", "TENANT"], ...rows].map((row) => row.slice(0, width)));
  process.stdout.write(lines.map((line) => `${line}\n`).join(""));
}
