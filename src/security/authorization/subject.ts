import { BlockList, isIP } from "node:net";
import { parseAddressRange } from "../../foundation/config/mod.ts";
import type { ClientNames } from "./pattern-template.ts";

/** The client attributes that rules can match. */
export interface Subject extends ClientNames {
  readonly groups: readonly string[];
  /** IP address, or `unix`. */
  readonly address: string;
  /** Name of the listener. */
  readonly listener: string;
  /** Undefined for a client without a tenant. */
  readonly tenant?: string | undefined;
}

/** The clients that a rule applies to. Every non-null field must match, with any one of its values. */
export interface Conditions {
  readonly users: ReadonlySet<string> | null;
  readonly groups: readonly string[] | null;
  /** Client identifiers. A trailing `*` makes an entry a prefix. */
  readonly clients: readonly string[] | null;
  readonly addresses: AddressSet | null;
  readonly listeners: ReadonlySet<string> | null;
  /** A client without a tenant matches no entry. */
  readonly tenants: ReadonlySet<string> | null;
  /** True: only clients without an authenticated user name. */
  readonly anonymous: boolean;
  /** True: only clients whose identifier or user name contains `+` or `#`. */
  readonly wildcardInName: boolean;
}

/** Creates conditions in which the omitted fields match every client. */
export function conditions(parts: Partial<Conditions>): Conditions {
  const none = { users: null, groups: null, clients: null, addresses: null, listeners: null, tenants: null };
  return { ...none, anonymous: false, wildcardInName: false, ...parts };
}

/** True if the conditions match the client. */
export function concerns(who: Conditions, subject: Subject): boolean {
  const { users, groups, clients, addresses, listeners, tenants } = who;
  if (who.anonymous && subject.userName !== null) return false;
  if (who.wildcardInName && !/[+#]/.test(`${subject.clientId}${subject.userName ?? ""}`)) return false;
  if (users !== null && (subject.userName === null || !users.has(subject.userName))) return false;
  if (groups !== null && !groups.some((group) => subject.groups.includes(group))) return false;
  if (clients !== null && !clients.some((client) => isClient(client, subject.clientId))) return false;
  if (listeners !== null && !listeners.has(subject.listener)) return false;
  if (tenants !== null && (subject.tenant === undefined || !tenants.has(subject.tenant))) return false;
  return addresses === null || addresses.has(subject.address);
}

function isClient(wanted: string, clientId: string): boolean {
  return wanted.endsWith("*") ? clientId.startsWith(wanted.slice(0, -1)) : wanted === clientId;
}

/** IP addresses and networks (`192.0.2.0/24`, `2001:db8::/32`), and `unix` for clients on a Unix socket. */
export class AddressSet {
  readonly #networks = new BlockList();
  readonly #ranges: NonNullable<ReturnType<typeof parseAddressRange>>[] = [];
  #unix = false;

  /** Adds an address or network. Returns false if the text is neither. */
  add(text: string): boolean {
    if (text === "unix") {
      this.#unix = true;
      return true;
    }
    const range = parseAddressRange(text);
    if (range === null) return false;
    this.#networks.addSubnet(range.address, range.prefix, range.family);
    this.#ranges.push(range);
    return true;
  }

  /** True if each network of the other set lies within one network of this set. */
  covers(other: AddressSet): boolean {
    if (other.#unix && !this.#unix) return false;
    return other.#ranges.every((inner) => {
      if (!this.has(inner.address)) return false;
      const wider = new BlockList();
      for (const { address, prefix, family } of this.#ranges) {
        if (family === inner.family && prefix <= inner.prefix) wider.addSubnet(address, prefix, family);
      }
      return wider.check(inner.address, inner.family);
    });
  }

  has(address: string): boolean {
    const version = isIP(address);
    if (version === 0) return this.#unix && address === "unix";
    return this.#networks.check(address, version === 4 ? "ipv4" : "ipv6");
  }
}
