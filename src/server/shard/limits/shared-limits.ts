import {
  type AdmissionReporter,
  type Ban,
  type ConnectionLimiter,
  packRates,
  type Replaced,
  unpackRates,
} from "../../../mqtt/admission/mod.ts";
import type { ConnectionDependencies, LeftoverReport } from "../../../mqtt/connection/mod.ts";
import type { LimitReceiver, LimitUpdates } from "../../../mqtt/mesh/mod.ts";
import type { TopicFilter } from "../../../foundation/protocol/mod.ts";
import {
  isAtFlowQuota,
  isReservedClientId,
  type Session,
  type Tenant,
  type TenantGauge,
  tenantGauges,
  willBytesOf,
} from "../../../mqtt/session/mod.ts";

/** Dependencies of {@link SharedLimits}. */
export interface SharedLimitsDependencies extends Pick<
  ConnectionDependencies,
  "statistics" | "sessions" | "dispatcher" | "journal" | "router" | "admission" | "memory" | "connectionOrder" | "loop"
> {
  readonly limitUpdates: LimitUpdates;
}

/** Kinds of updates: shard gauges, listener connections, offences, active bans, rates and full queues. */
const Kind = {
  gauge: 0,
  limiter: 1,
  network: 2,
  connect: 3,
  failedLogin: 4,
  opened: 5,
  bannedLogins: 6,
  bannedFlapping: 7,
  ratesTaken: 8,
  ratesSet: 9,
  fullQueue: 10,
  tenant: 11,
  // Older releases take the following kinds for gauges, and ignores them only because their value is always 0.
  ratesClients: 20,
  clientDebts: 21,
  takenOver: 22,
  leftoverBegun: 23,
  leftoverEnded: 24,
} as const;

/** Gauges for broker-wide limits. Counts are sent at the end of each turn, byte totals on each tick. */
const counts = ["connections", "sessions", "overdrawnShards"] as const;
const bytes = [
  "subscriptionBytes",
  "queuedBytes",
  "queues",
  "onlineQueues",
  "pendingConnectBytes",
  "willBytes",
  "stateBytes",
] as const;
type Gauge = (typeof counts)[number] | (typeof bytes)[number];

/** Separates the fields of an update's name. It cannot occur in a topic filter. */
const separator = "\0";

/** Messages normally in flight between busy shards. They do not make a queue count as full. */
const arrivingUsually = 4096;

/**
 * Enforces broker-wide limits across shards. Each shard broadcasts its usage at the end of a turn in which it changed
 * (byte totals: ten times a second), and the others add it to their own. A limit can therefore be exceeded only by what
 * several shards admit within the same turn.
 */
export class SharedLimits implements LimitReceiver, AdmissionReporter {
  readonly #dependencies: SharedLimitsDependencies;
  readonly #limiters = new Map<string, ConnectionLimiter>();
  /** The last values received from each other shard. */
  readonly #known = new Map<number, Map<string, number>>();
  readonly #sentGauges = new Map<Gauge, number>();
  /** The number of in-process clients at the end of the last turn. */
  #flowCount = 0;
  /** The tenants that had reached their quota for flows at the last tick. */
  #atQuota: readonly Tenant[] = [];
  readonly #changedTenants = new Set<Tenant>();

  constructor(dependencies: SharedLimitsDependencies) {
    this.#dependencies = dependencies;
    const { limitUpdates, admission } = dependencies;
    limitUpdates.receiver = this;
    admission.rates.hasOthers = true;
    dependencies.statistics.tenants.changed = this.#changedTenants;
    admission.rates.onSet = (key, rates) => this.#sendNow(Kind.ratesSet, `${packRates(rates)}${separator}${key}`);
  }

  failedLogin(network: string): void {
    this.#sendNow(Kind.failedLogin, network, 1);
  }

  opened(clientId: string): void {
    this.#sendNow(Kind.opened, clientId, 1);
  }

  departed(clientId: string, debts: string): void {
    this.#sendNow(Kind.clientDebts, `${debts}${separator}${clientId}`);
  }

  /** Sends what the claiming shard needs to check its quotas, ahead of the response to its claim. */
  claimed(clientId: string, session: Session | null): void {
    // The client's old connection may have closed in this turn.
    this.#sendCounts();
    if (session === null) return;
    const isCounted = session.online && session.writer?.isUncounted !== true;
    const will = session.will ?? session.writer?.leftover?.standIn?.will ?? null;
    const replaced = `${isCounted ? "connection" : "session"},${willBytesOf(will)}`;
    this.#dependencies.limitUpdates.broadcast(Kind.takenOver, `${replaced}${separator}${clientId}`, 0);
  }

  /** Reports leftover input. The end is sent once the next connection's messages cannot overtake that input. */
  leftover({ event, clientId, number }: LeftoverReport): void {
    const name = `${number}${separator}${clientId}`;
    if (event === "begun") this.#sendNow(Kind.leftoverBegun, name);
    else this.#dependencies.sessions.wills.afterSettling(clientId, () => this.#sendNow(Kind.leftoverEnded, name));
  }

  /** Sends an update, and starts the turn that flushes it. */
  #sendNow(kind: number, name: string, value = 0): void {
    const { limitUpdates, loop } = this.#dependencies;
    limitUpdates.broadcast(kind, name, value);
    loop.wake();
  }

  /** Makes a listener's limiter count the connections of all shards. */
  add(name: string, limiter: ConnectionLimiter): void {
    this.#limiters.set(name, limiter);
    this.#applyKnown(name, limiter);
    const { limitUpdates } = this.#dependencies;
    limiter.reporter = {
      connections: (network, count) => {
        if (network === null) limitUpdates.broadcast(Kind.limiter, name, count);
        else limitUpdates.broadcast(Kind.network, `${name}${separator}${network}`, count);
      },
      connect: () => limitUpdates.broadcast(Kind.connect, name, 1),
    };
  }

  /** Adds the connections of shards that opened this listener earlier. */
  #applyKnown(name: string, limiter: ConnectionLimiter): void {
    const ofAll = keyOf(Kind.limiter, name);
    const ofNetworks = keyOf(Kind.network, `${name}${separator}`);
    for (const known of this.#known.values()) {
      for (const [key, count] of known) {
        if (key === ofAll) limiter.connectionsOnOtherShards(null, count);
        if (key.startsWith(ofNetworks)) limiter.connectionsOnOtherShards(key.slice(ofNetworks.length), count);
      }
    }
  }

  #sendCounts(): void {
    for (const gauge of counts) this.#sendGauge(gauge);
    if (this.#changedTenants.size > 0) {
      for (const tenant of this.#changedTenants) this.#sendTenant(tenant);
      this.#changedTenants.clear();
    }
  }

  endTurn(): void {
    this.#sendCounts();
    const { dispatcher, sessions } = this.#dependencies;
    // A new queue is reported together with its subscriptions, so that its messages have their user names.
    if (sessions.local.size !== this.#flowCount) dispatcher.fullFlows.review(sessions.local.keys());
    this.#flowCount = sessions.local.size;
    dispatcher.fullFlows.report(this.#sendFullQueue, this.#refusedByFlow);
    dispatcher.fullSessions.report(this.#sendFullQueue);
  }

  readonly #sendFullQueue = (clientId: string, filters: readonly TopicFilter[]): void => {
    this.#dependencies.limitUpdates.broadcast(Kind.fullQueue, [clientId, ...filters].join(separator), 0);
  };

  onTick(): void {
    const { admission, limitUpdates, dispatcher, sessions, statistics } = this.#dependencies;
    const tenants = sessions.settings.tenants?.limitsFlows === true ? [...statistics.tenants.all.values()] : [];
    this.#atQuota = tenants.filter((tenant) => isAtFlowQuota(sessions.settings, tenant));
    dispatcher.fullSessions.onTick();
    dispatcher.fullFlows.review(sessions.local.keys());
    this.endTurn();
    for (const gauge of bytes) this.#sendGauge(gauge);
    for (const tenant of this.#dependencies.statistics.tenants.all.values()) this.#sendTenant(tenant);
    admission.rates.reportUsage(
      (key, rate, amount) => limitUpdates.broadcast(Kind.ratesTaken, `${rate}${separator}${key}`, amount),
      (key, rate, clients) => limitUpdates.broadcast(Kind.ratesClients, `${rate},${clients}${separator}${key}`, 0),
    );
  }

  #value(gauge: Gauge): number {
    const { statistics, sessions, router } = this.#dependencies;
    if (gauge === "stateBytes" || gauge === "overdrawnShards") return this.#dependencies.memory[gauge];
    if (gauge === "sessions") return sessions.size;
    return gauge === "subscriptionBytes" ? router.subscriptionBytes : statistics[gauge];
  }

  #sendGauge(gauge: Gauge): void {
    const value = this.#value(gauge);
    if (this.#sentGauges.get(gauge) === value) return;
    this.#sentGauges.set(gauge, value);
    this.#dependencies.limitUpdates.broadcast(Kind.gauge, gauge, value);
  }

  /** Broadcasts the gauges of a tenant that have changed. */
  #sendTenant(tenant: Tenant): void {
    for (const gauge of tenantGauges) {
      if (tenant.reported[gauge] === tenant[gauge]) continue;
      tenant.reported[gauge] = tenant[gauge];
      this.#dependencies.limitUpdates.broadcast(Kind.tenant, `${gauge}${separator}${tenant.name}`, tenant[gauge]);
    }
  }

  readonly #refusedByFlow = (clientId: string): TopicFilter[] | undefined => {
    const { sessions, journal } = this.#dependencies;
    return sessions.local.get(clientId)?.refusedFilters(Math.max(0, journal.arriving - arrivingUsually), this.#atQuota);
  };

  joined(): void {
    this.#sentGauges.clear();
    this.#dependencies.dispatcher.fullFlows.reportAll();
    this.#dependencies.dispatcher.fullSessions.reportAll();
    for (const { reported } of this.#dependencies.statistics.tenants.all.values()) {
      for (const gauge of tenantGauges) reported[gauge] = -1;
    }
    for (const limiter of this.#limiters.values()) limiter.reportAll();
    this.onTick();
    // A shard that replaces a crashed shard has not seen the earlier offences.
    const { admission, limitUpdates, loop } = this.#dependencies;
    for (const [key, rates] of admission.rates.all) {
      limitUpdates.broadcast(Kind.ratesSet, `${packRates(rates)}${separator}${key}`, 0);
    }
    admission.reportBans(loop.now(), (of, { name, milliseconds, bans }) => {
      const kind = of === "logins" ? Kind.bannedLogins : Kind.bannedFlapping;
      limitUpdates.broadcast(kind, `${bans}${separator}${name}`, milliseconds);
    });
  }

  received(from: number, kind: number, name: string, value: number): void {
    const { admission, loop, dispatcher, journal } = this.#dependencies;
    const { now } = loop;
    switch (kind) {
      case Kind.failedLogin:
        return admission.failedLoginOnOtherShards(name, now());
      case Kind.opened:
        return admission.openedOnOtherShards(name, now());
      case Kind.ratesTaken: {
        const [rate, key] = halves(name);
        return admission.rates.takenElsewhere(from, key, Number(rate), value);
      }
      case Kind.ratesClients: {
        const [numbers, key] = halves(name);
        const [rate = 0, clients = 1] = numbers.split(",").map(Number);
        return admission.rates.inUseBy(key)?.weigh(from, rate, clients);
      }
      case Kind.clientDebts: {
        const [debts, clientId] = halves(name);
        return admission.meters.adopt(clientId, debts, now());
      }
      case Kind.takenOver: {
        const [replaced, clientId] = halves(name);
        const [had, willBytes = "0"] = replaced.split(",");
        return admission.takeovers.note(
          clientId,
          { kind: had as Replaced["kind"], willBytes: Number(willBytes) },
          now(),
        );
      }
      case Kind.leftoverBegun:
      case Kind.leftoverEnded: {
        const [number, clientId] = halves(name);
        const event = kind === Kind.leftoverBegun ? "begun" : "ended";
        return this.#dependencies.connectionOrder.receive(from, { event, clientId, number: Number(number) });
      }
      case Kind.ratesSet: {
        const [rates, key] = halves(name);
        return admission.rates.adopt(key, unpackRates(rates));
      }
      case Kind.connect:
        return this.#limiters.get(name)?.connectOnOtherShards(now());
      case Kind.bannedLogins:
        return admission.bannedOnOtherShards("logins", banOf(name, value), now());
      case Kind.bannedFlapping:
        return admission.bannedOnOtherShards("flapping", banOf(name, value), now());
      case Kind.fullQueue: {
        const [clientId, ...filters] = name.split(separator) as [string, ...TopicFilter[]];
        if (!isReservedClientId(clientId)) return dispatcher.fullSessions.noteRemote(from, clientId, filters);
        // Every flow queue is reported at least once. This cluster node may lack the flows directory.
        dispatcher.recordsUserNames = true;
        // A stored queue stays full when its shard ends, until its next owner reports otherwise.
        return dispatcher.fullFlows.noteRemote(journal.log === null ? from : "store", clientId, filters);
      }
      default: {
        const known = this.#known.get(from) ?? new Map<string, number>();
        this.#known.set(from, known);
        const key = keyOf(kind, name);
        this.#apply(kind, name, value - (known.get(key) ?? 0));
        if (value === 0) known.delete(key);
        else known.set(key, value);
      }
    }
  }

  gone(shard: number): void {
    this.#dependencies.connectionOrder.gone(shard);
    for (const [key, value] of this.#known.get(shard) ?? []) {
      const end = key.indexOf(separator);
      this.#apply(Number(key.slice(0, end)), key.slice(end + 1), -value);
    }
    this.#known.delete(shard);
    this.#dependencies.dispatcher.fullSessions.forget(shard);
    this.#dependencies.dispatcher.fullFlows.forget(shard);
  }

  #apply(kind: number, name: string, more: number): void {
    if (kind === Kind.gauge) {
      this.#dependencies.statistics.otherShards[name as Gauge] += more;
      return;
    }
    if (kind === Kind.tenant) {
      const [gauge, tenant] = halves(name);
      this.#dependencies.statistics.tenants.named(tenant).otherShards[gauge as TenantGauge] += more;
      return;
    }
    const end = kind === Kind.limiter ? name.length : name.indexOf(separator);
    const network = kind === Kind.limiter ? null : name.slice(end + 1);
    this.#limiters.get(name.slice(0, end))?.connectionsOnOtherShards(network, more);
  }
}

/** Returns the key under which another shard's last value is kept. */
function keyOf(kind: number, name: string): string {
  return `${kind}${separator}${name}`;
}

function banOf(text: string, milliseconds: number): Ban {
  const [bans, name] = halves(text);
  return { name, milliseconds, bans: Number(bans) };
}

function halves(text: string): readonly [string, string] {
  const end = text.indexOf(separator);
  return [text.slice(0, end), text.slice(end + 1)];
}
