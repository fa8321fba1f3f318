// Translates between the names that a client uses and the names that the broker routes:
//
//     client's name   a/b
//     local name      site/a/b                      with the listener's mount point; access rules and hooks see this
//     qualified name  $akasa-tenant/acme/site/a/b   with the client's tenant; the router and the store see this
import { allowed, type Decision, type Permissions, type ReceiveGate } from "../../../security/authentication/mod.ts";
import {
  type FilterTarget,
  filterText,
  localName,
  localNameStart,
  parseFilter,
  qualified,
  ReasonCode,
  topicBytesMax,
  type TopicFilter,
  type TopicName,
} from "../../../foundation/protocol/mod.ts";
import { type Topic, TopicPrefix, type TopicRefusal, type TopicTable } from "../../router/mod.ts";

/** Stands for every name that is too long together with its prefix. Clients cannot publish to a bare root. */
const tooLongName = qualified("", "").slice(0, -1) as TopicName;

/** The part of the topic tree that a client sees. Clients with neither a tenant nor a mount point have no namespace. */
export class Namespace {
  /** Bytes that are added to incoming topics and removed from outgoing topics. */
  readonly prefixBytes: number;
  /** Empty if there is none. */
  readonly mountPoint: string;
  readonly isMounted: boolean;
  readonly tenant: string | undefined;
  /** Levels that the mount point adds. */
  readonly mountLevels: number;
  readonly #topics: TopicTable;
  readonly #prefix: TopicPrefix;
  /** The prefix of topics that begin with `$`. */
  readonly #dollarPrefix: TopicPrefix;
  readonly #prefixText: string;

  constructor(topics: TopicTable, tenant: string | undefined, mountPoint: string) {
    this.tenant = tenant;
    this.mountPoint = mountPoint;
    this.mountLevels = mountPoint.split("/").length - 1;
    this.#topics = topics;
    this.#prefixText = qualified(tenant, mountPoint);
    this.isMounted = mountPoint !== "";
    this.#prefix = new TopicPrefix(this.#prefixText);
    this.#dollarPrefix = mountPoint === "" ? new TopicPrefix(qualified(tenant, "$").slice(0, -1)) : this.#prefix;
    this.prefixBytes = this.#prefix.size;
  }

  /** Like `TopicTable.find`, for a name that the client has sent. Pass the result to {@link refusalOf}. */
  find(bytes: Buffer, start: number, end: number): Topic {
    if (end - start + this.prefixBytes > topicBytesMax) return this.#topics.findName(tooLongName);
    const prefix = bytes[start] === 0x24 ? this.#dollarPrefix : this.#prefix;
    return this.#topics.findPrefixed(prefix, bytes, start, end);
  }

  /** Returns why the client may not publish to a topic from {@link find}, or null if it may. */
  refusalOf(topic: Topic): TopicRefusal | null {
    const refusal = this.tenant === undefined ? topic.refusal : topic.localRefusal;
    if (refusal === null || topic.name !== tooLongName) return refusal;
    const reason = `a topic name of more than ${topicBytesMax - this.prefixBytes} bytes`;
    return { reasonCode: ReasonCode.topicNameInvalid, reason };
  }

  /**
   * True if the topic is below the mount point. `site/#` also matches `site`, and a resumed session may have
   * subscriptions from a listener with another mount point. A session never changes its tenant, so only namespaces
   * with a mount point need this check.
   */
  contains(name: TopicName): boolean {
    return name.length > this.#prefixText.length && name.startsWith(this.#prefixText);
  }

  /** Puts the mount point before a filter from the client, after any share name. An invalid filter is unchanged. */
  mount(text: string): string {
    const target = this.mountPoint === "" ? null : parseFilter(text);
    if (target === null) return text;
    return filterText({ ...target, filter: `${this.mountPoint}${target.filter}` as TopicFilter });
  }

  /** Returns a mounted filter as the client has sent it. */
  unmount(target: FilterTarget): FilterTarget {
    if (!target.filter.startsWith(this.mountPoint)) return target;
    return { ...target, filter: target.filter.slice(this.mountPoint.length) as TopicFilter };
  }
}

/** Entries of each cache in {@link Namespaces}. A full cache is emptied. */
const cachedMax = 32_768;
/** Longer topics are not cached, so that 64 KB names cannot fill memory. */
const cachedCharactersMax = 256;

/** The namespaces of one shard. Clients share them, so that a topic remembers its prefix for all publishers. */
export class Namespaces {
  readonly #topics: TopicTable;
  readonly #namespaces = new Map<string, Namespace>();
  readonly #localNames = new Map<TopicName, TopicName>();
  #lastName = "";
  #lastLocalName = "" as TopicName;

  constructor(topics: TopicTable) {
    this.#topics = topics;
  }

  /** Returns null if there is neither a tenant nor a mount point. */
  of(tenant: string | undefined, mountPoint = ""): Namespace | null {
    if (tenant === undefined && mountPoint === "") return null;
    const key = qualified(tenant, mountPoint);
    const known = this.#namespaces.get(key);
    if (known !== undefined) return known;
    if (this.#namespaces.size >= cachedMax) this.#namespaces.clear();
    const namespace = new Namespace(this.#topics, tenant, mountPoint);
    this.#namespaces.set(key, namespace);
    return namespace;
  }

  /** Like `localName`, without creating a string per message. */
  localName(name: TopicName): TopicName {
    if (name === this.#lastName) return this.#lastLocalName;
    let local = this.#localNames.get(name);
    if (local === undefined) {
      if (name.length > cachedCharactersMax || localNameStart(name) === 0) return localName(name);
      if (this.#localNames.size >= cachedMax) this.#localNames.clear();
      local = localName(name);
      this.#localNames.set(name, local);
    }
    this.#lastName = name;
    this.#lastLocalName = local;
    return local;
  }
}

/** The permissions of a tenant's client. Access rules are written for local names, so the tenant is removed. */
export class TenantPermissions implements Permissions {
  readonly receiveGate: ReceiveGate | undefined;
  readonly #local: Permissions;
  readonly #namespaces: Namespaces;

  constructor(local: Permissions, namespaces: Namespaces) {
    const gate = local.receiveGate;
    this.receiveGate = gate && {
      decide: (topic, sender) => gate.decide(namespaces.localName(topic), sender),
      decideInOrder: (topic) => gate.decideInOrder(namespaces.localName(topic)),
      hold: (topic, bytes, release) => gate.hold(namespaces.localName(topic), bytes, release),
    };
    this.#local = local;
    this.#namespaces = namespaces;
  }

  get isExternal(): boolean | undefined {
    return this.#local.isExternal;
  }

  mayConnect(): Decision | Promise<Decision> {
    return this.#local.mayConnect();
  }

  mayPublish(topic: TopicName): Decision | Promise<Decision> {
    return this.#local.mayPublish(this.#namespaces.localName(topic));
  }

  forbids(topic: TopicName): boolean {
    return this.#local.forbids?.(this.#namespaces.localName(topic)) === true;
  }

  /** Filters are checked before they are qualified. */
  maySubscribe(target: FilterTarget): Decision | Promise<Decision> {
    return this.#local.maySubscribe(target);
  }

  mayKeep(target: FilterTarget): Decision | Promise<Decision> {
    return this.#local.mayKeep?.(target) ?? allowed;
  }

  hides(topic: TopicName): boolean {
    return this.#local.hides?.(this.#namespaces.localName(topic)) === true;
  }

  mayReceive(topic: TopicName): boolean {
    return this.#local.mayReceive(this.#namespaces.localName(topic));
  }
}
