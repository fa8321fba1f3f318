// Reads and changes the files of the register. The API runs these functions in its file thread.

import { existsSync } from "node:fs";
import { basename } from "node:path";
import { noUsersLine, systemClock } from "../../../foundation/base/mod.ts";
import {
  currentCrl,
  type DeviceRecord,
  DeviceRecords,
  type IssuedCertificate,
  type KeyType,
  loadSigning,
  readAuthority,
  recordIssued,
  type Revocation,
  type RevocationResult,
  updateCrl,
} from "../../../network/ca/mod.ts";
import { serialOfLine } from "../../../network/listener/mod.ts";
import {
  changeUserFile,
  declaredNames,
  type ListedUser,
  listUsers,
  keyOfLine,
  type MisplacedUser,
  misplacedUsers,
  type SecretFile,
  splitUserKey,
  userKey,
} from "../../../security/authentication/mod.ts";
import { certifiedTenants, type RegisterSources } from "./register-sources.ts";

/** A user with its credentials, but without any secret. */
export interface RegisteredUser extends ListedUser {
  /** Present if the user has only certificates. */
  readonly hasSecret?: false;
  /** The configuration key that declares the user. */
  readonly declaredBy?: string;
  /** The oldest comes first. */
  readonly certificates?: readonly DeviceRecord[];
}

/** Selects a page of users, as `listUsers` does. */
export interface UserQuery {
  /** The password file, if there is one. */
  readonly path: string | null;
  readonly sources: RegisterSources;
  readonly limit: number;
  readonly after?: string | null;
  readonly search?: string;
  readonly tenant?: string | undefined;
  /** Only the users of exactly this name. */
  readonly userName?: string;
}

/** The arguments for a new certificate. */
interface CertificateOrder {
  readonly folder: string;
  readonly name: string;
  readonly days: number;
  readonly keyType: KeyType;
  readonly csr?: string;
}

function recordsOf({ deviceCa }: RegisterSources): DeviceRecords | null {
  return deviceCa === null ? null : DeviceRecords.read(deviceCa, systemClock.wallTime());
}

/** Returns the key that declares each user. The first key wins, as it does for a login. */
function declaredUsers({ declared }: RegisterSources): Map<string, string> {
  return new Map(
    declared.toReversed().flatMap((source) => declaredNames(source).map((name) => [name, `auth.${source.key}`])),
  );
}

function registeredUsers({ path, sources, ...page }: UserQuery): RegisteredUser[] {
  const [records, declared, tenants] = [recordsOf(sources), declaredUsers(sources), certifiedTenants(sources)];
  const users: RegisteredUser[] = path === null ? [] : listUsers(path, page);
  const owners = new Set(users.filter(({ tenant }) => tenants.includes(tenant)).map(({ userName }) => userName));
  const [[after], search] = [splitUserKey(page.after ?? ""), page.search?.toLowerCase() ?? ""];
  // A name whose certificates are all revoked has no access, and is no longer a user.
  const certified = [...(records?.byName.keys() ?? [])].filter((name) => records?.expiryOf(name) !== null);
  for (const userName of page.tenant ? [] : new Set([...declared.keys(), ...certified])) {
    const isWanted =
      userName > after && userName === (page.userName ?? userName) && userName.toLowerCase().includes(search);
    if (isWanted && !owners.has(userName))
      users.push(declared.has(userName) ? { userName } : { userName, hasSecret: false });
  }
  users.sort((one, other) => (userKey(one.userName, one.tenant) < userKey(other.userName, other.tenant) ? -1 : 1));
  return Array.from(users.slice(0, page.limit), (user) => {
    const certificates = tenants.includes(user.tenant) ? records?.byName.get(user.userName) : undefined;
    const declaredBy = declared.get(user.userName);
    return { ...user, ...(certificates && { certificates }), ...(declaredBy === undefined ? {} : { declaredBy }) };
  });
}

/** Recognizes a serial number, a file name or another spelling in place of a device's name. */
function hintFor(given: string, records: readonly DeviceRecord[]): string {
  const [asSerial, asName] = [
    serialOfLine(given),
    basename(given)
      .replace(/\.(?:crt|key|pem)$/, "")
      .toLowerCase(),
  ];
  if (records.some(({ serial }) => serial === asSerial)) return " (for a serial number, use --serial)";
  const similar = records.find(({ name }) => name.toLowerCase() === asName);
  return similar === undefined ? "" : ` (did you mean ${similar.name}?)`;
}

/** The operations on the register. Each operation that has a `path` reads or changes that file. */
export const registerFiles = {
  listUsers: (query: UserQuery): { readonly items: RegisteredUser[]; readonly next: string | null } => {
    const found = registeredUsers({ ...query, limit: query.limit + 1 });
    const items = found.slice(0, query.limit);
    const [last, next] = [items.at(-1), found[query.limit]];
    if (last === undefined || next === undefined) return { items, next: null };
    return { items, next: last.userName === next.userName ? userKey(last.userName, last.tenant ?? "") : last.userName };
  },

  /** Returns the first of the names that the configuration declares, with its key. */
  findDeclared: ({
    sources,
    names,
  }: {
    sources: RegisterSources;
    names: readonly string[];
  }): readonly [name: string, key: string] | null => {
    const wanted = new Set(names);
    return [...declaredUsers(sources)].find(([name]) => wanted.has(name)) ?? null;
  },

  /** Returns the state of a name's best certificate, or null if the device CA does not know the name. */
  certificateState: ({ sources, name }: { sources: RegisterSources; name: string }): DeviceRecord["state"] | null => {
    const records = recordsOf(sources);
    if (records?.knows(name) !== true) return null;
    const expiry = records.expiryOf(name);
    return expiry === null ? "revoked" : expiry < systemClock.wallTime() ? "expired" : "valid";
  },

  findMisplaced: ({ sources, names }: { sources: RegisterSources; names: readonly string[] }): MisplacedUser[] =>
    misplacedUsers(sources, names),

  /** Describes the first name or serial number that no listed certificate has. Returns null if all are listed. */
  findUnlisted: ({ sources, names, serials }: Revocation & { sources: RegisterSources }): string | null => {
    const all = recordsOf(sources)?.all ?? [];
    const listedNames = new Set(all.map((record) => record.name));
    const listedSerials = new Set(all.map((record) => record.serial));
    const name = names.find((each) => !listedNames.has(each));
    if (name !== undefined) return `the name ${name}${hintFor(name, all)}`;
    const serial = serials.find((each) => !listedSerials.has(each));
    return serial === undefined ? null : `the serial number ${serial}`;
  },

  /** Returns the keys that the file had. A file without these users is not written, so it may be read-only. */
  removeSecrets: ({ keys, ...file }: SecretFile & { keys: readonly string[] }): string[] => {
    const [wanted, removed] = [new Set(keys), new Set<string>()];
    if (!existsSync(file.path)) return [];
    changeUserFile(
      { path: file.path, mode: "change", missing: "there is no such file", keepsInvalidBytes: true },
      (text) => {
        // Each element includes its line ending.
        const kept = text.split(/(?<=\n|\r(?!\n))/).filter((line) => {
          const key = keyOfLine(line, file) ?? "";
          if (wanted.has(key)) removed.add(key);
          return !wanted.has(key);
        });
        if (!kept.some((line) => keyOfLine(line, file) !== null)) kept.unshift(`${noUsersLine}\n`);
        return removed.size === 0 ? null : kept.join("");
      },
    );
    return [...removed];
  },

  signCertificate: async ({ folder, name, days, keyType, csr }: CertificateOrder): Promise<IssuedCertificate> => {
    const { issueDevice, keyOfRequest, newKey } = await loadSigning();
    const key = await (csr === undefined ? newKey(keyType) : keyOfRequest("csr", Buffer.from(csr)));
    const now = systemClock.wallTime();
    return issueDevice(readAuthority(folder), {
      name,
      key,
      days,
      now,
      serial: new DeviceRecords(folder, now).serialFor(name),
    });
  },

  recordIssued: ({ path, record }: { path: string; record: DeviceRecord }): void => recordIssued(path, [record]),

  recordRevoked: ({ path, folder, ...wanted }: Revocation & { path: string; folder: string }): RevocationResult =>
    new DeviceRecords(folder, systemClock.wallTime(), path).revoke(path, wanted),

  currentCrl: ({ folder }: { folder: string }): Promise<string> => currentCrl(folder, systemClock.wallTime()),

  updateCrl: ({ folder }: { folder: string }): Promise<string | null> => updateCrl(folder, systemClock.wallTime()),
} as const;
