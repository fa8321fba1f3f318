// One record per tenant and name, with the user's secret and certificates. Every command and route finds its user here.
// The secrets stay in their own files, because operators edit and deploy those files.

import { AkasaError, shellWord, systemClock } from "../../../foundation/base/mod.ts";
import { type DeviceRecord, DeviceRecords, type Holder } from "../../../network/ca/mod.ts";
import {
  declaredNames,
  missedTenant,
  usersOfSecretFile,
  type WantedUser,
} from "../../../security/authentication/mod.ts";
import type { RegisterSources } from "./register-sources.ts";

/** A user that has a secret, an unrevoked certificate, or both. */
export interface UserRecord extends WantedUser {
  readonly hasSecret: boolean;
  /** The unrevoked certificates. */
  readonly certificates: readonly DeviceRecord[];
}

/** Returns a user without an undefined field. */
export function userOf({ userName, tenant }: Holder): WantedUser {
  return tenant === undefined ? { userName } : { userName, tenant };
}

/** Returns the words that select a user in a command. */
export function userWords({ userName, tenant }: Holder): string {
  return `${shellWord(userName)}${tenant === undefined ? "" : ` --tenant ${tenant}`}`;
}

/** Returns the holders of a user's certificates. A certificate without a tenant has the tenant of its listener. */
export function holdersOf({ listeners }: RegisterSources, user: Holder): WantedUser[] {
  const hasListener = listeners.some(({ tenant }) => tenant === user.tenant);
  return hasListener ? [{ userName: user.userName }, userOf(user)] : [userOf(user)];
}

/** Returns null if there is no device CA. @throws AkasaError the errors of files */
export function deviceRecordsOf({ deviceCa }: RegisterSources): DeviceRecords | null {
  return deviceCa === null ? null : DeviceRecords.read(deviceCa, systemClock.wallTime());
}

/**
 * Selects among the users of one name: the user in the given tenant, or else the user without a tenant, or else the
 * only user.
 * @throws AkasaError `usage` if several tenants have the name
 */
export function selectUser<User extends Holder>(users: readonly User[], { userName, tenant }: Holder): User | null {
  const exact = users.find((user) => user.tenant === tenant);
  if (exact !== undefined || tenant !== undefined) return exact ?? null;
  if (users.length < 2) return users[0] ?? null;
  throw new AkasaError("usage", `several tenants have the user ${JSON.stringify(userName)}; specify the tenant`);
}

/** The records of some names, as they were read. */
export class UserRecords {
  readonly devices: DeviceRecords | null = null;
  /** The errors of unreadable sources, which must not keep a removal from changing the other sources. */
  readonly failures: AkasaError[] = [];
  readonly #sources: RegisterSources;
  /** The tenants in which each name has a secret. */
  readonly #secrets: ReadonlyMap<string, Set<string | undefined>>;

  constructor(sources: RegisterSources, users: readonly Holder[]) {
    this.#sources = sources;
    this.#secrets = new Map(users.map(({ userName }) => [userName, new Set()]));
    this.devices = this.#read(() => deviceRecordsOf(sources));
    for (const file of sources.secrets) {
      this.#read(() => {
        for (const [name, tenant] of usersOfSecretFile(file)) this.#secrets.get(name)?.add(tenant);
      });
    }
    for (const source of sources.declared)
      for (const name of this.#read(() => declaredNames(source)) ?? []) this.#secrets.get(name)?.add(undefined);
  }

  /** Like the constructor. @throws AkasaError if a source is unreadable */
  static complete(sources: RegisterSources, users: readonly Holder[]): UserRecords {
    const records = new UserRecords(sources, users);
    if (records.failures[0] !== undefined) throw records.failures[0];
    return records;
  }

  /** Returns the records of a name in all tenants. */
  named(userName: string): UserRecord[] {
    const records = this.secretTenantsOf(userName).map((tenant) => this.recordOf({ userName, tenant }));
    for (const certificate of this.devices?.byName.get(userName) ?? []) {
      const hasRecord = records.some(({ certificates }) => certificates.includes(certificate));
      if (!hasRecord && certificate.state !== "revoked")
        records.push(this.recordOf({ userName, tenant: certificate.tenant }));
    }
    return records;
  }

  /** Returns the record of exactly this user, which is empty if the user does not exist. */
  recordOf(user: Holder): UserRecord {
    const all = holdersOf(this.#sources, user).flatMap((holder) => this.devices?.of(holder) ?? []);
    const hasSecret = this.secretTenantsOf(user.userName).includes(user.tenant);
    return { ...userOf(user), hasSecret, certificates: all.filter(({ state }) => state !== "revoked") };
  }

  secretTenantsOf(userName: string): (string | undefined)[] {
    return [...(this.#secrets.get(userName) ?? [])];
  }

  /** Returns a tenant that has the name, if a certificate of the name logs in outside that tenant. */
  missedTenantOf(
    userName: string,
    tenants: readonly (string | undefined)[] = this.secretTenantsOf(userName),
  ): string | undefined {
    if (this.recordOf({ userName }).certificates.length === 0) return undefined;
    return missedTenant(this.#sources.loginTenants, tenants);
  }

  #read<Result>(read: () => Result): Result | null {
    try {
      return read();
    } catch (error) {
      if (!(error instanceof AkasaError)) throw error;
      this.failures.push(error);
      return null;
    }
  }
}
