import { allowed, type Accepted, type AuthenticationRequest } from "../../../security/authentication/mod.ts";
import { tenantNameIn } from "../../../foundation/base/mod.ts";
import { checkFlags, decodeConnect, sniffVersion } from "../../../foundation/codec/mod.ts";
import {
  clientFields,
  type ConnackPacket,
  type ConnectPacket,
  isAnnouncement,
  PacketType,
  ReasonCode,
} from "../../../foundation/protocol/mod.ts";
import {
  type ArmedWill,
  type ClaimOutcome,
  DeniedAction,
  type DeniedFilter,
  discardOf,
  noteDiscarded,
  type SessionClaims,
  takeSubscriptionLoss,
  willBytesOf,
} from "../../session/mod.ts";
import { encodeLastConnection, isDeleteOnly } from "../../../storage/store/mod.ts";
import { SessionEntitlement } from "../access/session-ownership.ts";
import { withCredential } from "../access/stored-credential.ts";
import {
  checkBan,
  checkConnectRate,
  checkFlapping,
  checkFlappingBan,
  checkLogin,
  checkOrigin,
  checkSessionCount,
  checkStore,
  checkUserBan,
  checkWillSize,
  isBanned,
  applyLimits,
  applyRates,
} from "./admit.ts";
import { decidePublish } from "../access/access-chain.ts";
import { failureIn } from "../failure-code.ts";
import { ConnectRefused } from "../close.ts";
import { resumeReplays } from "../subscribe/lasting-replays.ts";
import { makeConnack, sendConnackWhenStored } from "./connack.ts";
import { connectBytesOf } from "./connect-memory.ts";
import type { Connection } from "../connection.ts";
import { describeConnection, recordLogin } from "../connection-record.ts";
import { EnhancedAuthentication, type AuthenticationOutcome } from "./enhanced-authentication.ts";
import { changedByHooks, notifyConnected } from "./hooked-connect.ts";
import { limiterOf } from "../limits/input-limiter.ts";
import {
  type ConnectParameters,
  negotiate,
  applyClientLimits,
  claimedClientId,
  withUserNameAsClientId,
} from "./negotiate.ts";
import { withPeer } from "../access/principal.ts";
import { awaitLogin, awaitResult, handleInSteps, type PacketSteps } from "../input/packet-steps.ts";
import { checkTenantQuotas, joinTenant, qualifiedTerms } from "../tenants/join-tenant.ts";
import { checkTenantLock } from "../tenants/locked-tenants.ts";
import { isOvertaken, withRetries } from "../publish/temporary-refusals.ts";
import { checkTenantWill } from "../tenants/tenant-quotas.ts";
import { sendPacket } from "../output/send-packet.ts";
import { inheritOrigins } from "../subscribe/login-subscriptions.ts";
import {
  checkResume,
  dropWithdrawn,
  hasDeniedUnknown,
  inheritedMessagesOf,
  nothingDenied,
} from "../access/resume-rights.ts";
import { InheritedMessages } from "../access/inherited-messages.ts";
import { ProvisionalResume } from "./provisional-resume.ts";

/** How a session is opened. */
interface Opening {
  /** See `Session.claimedAt`. */
  readonly claimedAt: number;
  /** Also true if the client may not resume its session. */
  readonly cleanStart: boolean;
  /** The subscriptions that make the resumption provisional. */
  readonly denied: readonly DeniedFilter[];
}

/** Handles CONNECT (MQTT 5.0 section 3.1), up to and including CONNACK. */
export function handleConnect(connection: Connection, first: number, bytes: Buffer, start: number, end: number): void {
  const version = sniffVersion(bytes, start, end);
  connection.input.connectBytes = version === null ? 0 : end - start;
  connection.version = version ?? connection.version;
  // Copy the bytes, because a hook may keep the packet after the receive buffer is reused.
  const isKept = connection.context.dependencies.hooks.beforeConnect !== null;
  const own = isKept ? Buffer.from(bytes.subarray(start, end)) : null;
  const packet = own === null ? decodeConnect(bytes, start, end) : decodeConnect(own, 0, own.length);
  checkFlags(first, packet.version);
  connection.version = packet.version;
  connection.claimed = { clientId: packet.clientId, userName: packet.userName };
  connection.input.connectBytes = connectBytesOf(packet, end - start);
  applyClientLimits(connection, packet);
  handleInSteps(connection, connect(connection, packet));
}

/**
 * The steps between CONNECT and CONNACK. Any step may reject the client by throwing. Steps with `yield*` may wait, and
 * allocate a promise only if they do.
 */
function* connect(connection: Connection, packet: ConnectPacket): PacketSteps {
  const login = yield* withRetries(connection, () => logIn(connection, packet));
  yield* withRetries(connection, (isRetry) => admit(connection, packet, login, { isRetry }));
}

/** The result of authentication. A retry of the later steps reuses it, because credentials may be valid only once. */
interface Login {
  /** The CONNECT as hooks have changed it. */
  readonly wanted: ConnectPacket;
  readonly terms: ConnectParameters;
  readonly identity: Accepted;
  readonly data: AuthenticationOutcome["data"];
}

function* logIn(connection: Connection, packet: ConnectPacket): PacketSteps<Login> {
  const { hooks } = connection.context.dependencies;

  // 1. Hooks may change the request. CONNACK reports the values that differ from the original `packet`.
  const wanted = hooks.beforeConnect === null ? packet : yield* changedByHooks(connection, packet, hooks.beforeConnect);
  const requested = negotiate(connection, wanted, packet.clientId === "");

  // 2. Limits that apply before authentication.
  checkConnectRate(connection);
  connection.context.rechecks?.checkCutOff();
  checkBan(connection);

  // 3. Authentication. If the address is banned meanwhile, do not reveal whether the credentials were valid.
  const { verdict, data } = yield* authenticate(connection, wanted, claimedClientId(connection, wanted, requested));
  checkBan(connection);
  if (verdict.kind !== "accepted") noteRefusedUser(connection, packet);
  const identity = checkLogin(connection, verdict);
  checkOrigin(connection, identity);
  const terms = withUserNameAsClientId(connection, wanted, requested, identity.userName);
  joinTenant(connection, identity);
  return { wanted, terms, identity, data };
}

/** A token in place of a user name is longer. */
const loggedNameLengthMax = 64;

/** A name without a password may be a token, and a name that no authenticator can know may be a password. */
function noteRefusedUser(connection: Connection, { clientId, userName, password }: ConnectPacket): void {
  if (userName === null || (password?.length ?? 0) === 0 || userName.length > loggedNameLengthMax) return;
  connection.claimed = {
    clientId,
    userName,
    isLoggable: connection.listener.authenticator.mayKnowUser?.(userName) ?? true,
  };
}

function* admit(
  connection: Connection,
  packet: ConnectPacket,
  { wanted, terms, identity, data }: Login,
  { isRetry }: { readonly isRetry: boolean },
): PacketSteps {
  const { claims, dispatcher } = connection.context.dependencies;
  if (isRetry) connection.context.rechecks?.checkCutOff();
  checkTenantLock(connection);

  // 4. Access rules, and hooks that authorize the will.
  connection.identify(identity);
  connection.context.rechecks?.checkLogin(connection);
  if (terms.will !== null) {
    // After a restart, only the user name and the TLS credential show whether the will's client still has access.
    const { publication } = terms.will;
    publication.userName = identity.userName ?? (dispatcher.recordsUserNames ? "" : null);
    const hasAuthor = publication.retain && connection.context.settings.checksRetainedSource;
    publication.author = withCredential(
      connection,
      hasAuthor ? connection.context.retainedAuthors.of(connection) : null,
    );
  }
  const will = yield* authorize(connection, terms.will);

  // 5. Limits for authenticated clients. These checks run before the session is changed.
  const keyed = qualifiedTerms(connection, { ...terms, will });
  checkUserBan(connection);
  const entitlement = new SessionEntitlement(connection, keyed.clientId);
  yield* entitlement.checkHere();
  // The session and the will that this client replaces may be on another shard.
  const isSessionKnown = claims === null || connection.context.dependencies.sessions.get(keyed.clientId) !== null;
  checkFlappingBan(connection, keyed.clientId);
  if (isSessionKnown) checkWill(connection, keyed);
  applyLimits(connection, identity);
  // A full store can still hand a session off, so the check then waits until the session is here.
  const onlyDeletes = isDeleteOnly(connection.context.dependencies.journal.state);
  if (!onlyDeletes) checkStore(connection, keyed);
  // Neither an outage nor the attempts of other users may get a client banned, so those are counted only on success.
  const countsLater = isSessionKnown || onlyDeletes || entitlement.userName !== undefined;
  if (!countsLater && !isRetry) checkFlapping(connection, keyed.clientId);
  const connack = makeConnack(connection, packet, keyed, data);

  // 6. Claim the session from the shard that owns it. Only then is it known whether a new session is needed.
  const claimStart = connection.context.turn.now;
  const { claimedAt, cleanStart, denied } = yield* claimAndCheck(connection, keyed, wanted, entitlement);
  if (isOvertaken(connection, keyed.clientId)) refuseSuperseded();
  if (onlyDeletes) checkStore(connection, keyed);
  // The tenant may have been suspended during the claim.
  checkTenantLock(connection);
  const replaced = connection.context.dependencies.admission.takeovers.take(keyed.clientId, claimStart);
  checkSessionCount(connection, keyed, replaced);
  checkTenantQuotas(connection, keyed.clientId, replaced);
  if (!isSessionKnown && willBytesOf(keyed.will) > replaced.willBytes) checkWill(connection, keyed);
  if (countsLater) checkFlapping(connection, keyed.clientId);
  applyRates(connection, identity);

  // 7. Open the session and send CONNACK.
  entitlement.admitted();
  openSession(connection, packet, { ...keyed, claimedAt, cleanStart, denied }, connack);
}

function checkWill(connection: Connection, { clientId, will }: ConnectParameters): void {
  checkWillSize(connection, clientId, will);
  checkTenantWill(connection, clientId, will);
}

/** Authenticates by AUTH packets if a method is set; otherwise by the listener's authenticators. */
function* authenticate(
  connection: Connection,
  packet: ConnectPacket,
  clientId: string,
): PacketSteps<AuthenticationOutcome> {
  const { authenticator, name: listener } = connection.listener;
  const request: AuthenticationRequest = withPeer(connection, {
    clientId,
    userName: packet.userName,
    password: packet.password,
    connect: packet,
    upgrade: connection.channel.upgrade,
    listener,
    tenant:
      connection.listener.tenant ?? tenantNameIn(connection.listener.certificateTenant?.(connection.channel.peer)),
    // Concurrent login attempts must not get more password checks than sequential ones.
    isWaiting: () => connection.phase === "connecting" && !isBanned(connection),
  });
  const { authenticationMethod: method, authenticationData } = packet.properties;
  if (method !== undefined) {
    connection.enhanced = new EnhancedAuthentication(connection, method);
    return yield* connection.enhanced.prove(request, authenticationData);
  }
  const answer = authenticator.authenticate(request);
  return { verdict: answer instanceof Promise ? yield* awaitLogin(connection, answer) : answer, data: null };
}

/**
 * Checks that an authenticated client may connect and publish its will. Bridges use a will for their connection status,
 * which Mosquitto ACLs usually do not cover. If such a will is not allowed, the client connects without it.
 * `drop_denied_wills` extends that to every will.
 * @returns the will to keep
 */
function* authorize(connection: Connection, will: ArmedWill | null): PacketSteps<ArmedWill | null> {
  const topic = will?.publication.topic.name;
  let toConnect = connection.permissions?.mayConnect() ?? allowed;
  const checksWill = will !== null && (toConnect instanceof Promise || toConnect.allowed);
  let toPublish = checksWill
    ? decidePublish(connection, will.publication.topic.name, will.publication, "will")
    : allowed;
  if (toConnect instanceof Promise || toPublish instanceof Promise) {
    [toConnect, toPublish] = yield* awaitResult(Promise.all([toConnect, toPublish]));
  }
  const decision = toConnect.allowed ? toPublish : toConnect;
  if (decision.allowed) return will;
  const { reason, isTemporary } = decision;
  const code = failureIn(PacketType.connack, decision.reasonCode ?? ReasonCode.notAuthorized);
  if (isTemporary === true) throw new ConnectRefused(code, reason, reason, "temporary");
  if (toConnect.allowed && topic !== undefined && isAnnouncement(topic)) return null;
  const { denied } = connection.context.statistics;
  const action = toConnect.allowed ? DeniedAction.will : DeniedAction.connect;
  denied[action] = (denied[action] as number) + 1;
  if (toConnect.allowed && will !== null && connection.context.settings.dropsDeniedWills) {
    noteDiscarded(connection.context.statistics, will.publication, discardOf(decision), connection.context.turn.now);
    return null;
  }
  // [MQTT-3.1.4-2]
  throw new ConnectRefused(code, reason, reason, "final");
}

/** Claims the session, and checks whether the client may resume it. */
function* claimAndCheck(
  connection: Connection,
  terms: ConnectParameters,
  packet: ConnectPacket,
  entitlement: SessionEntitlement,
): PacketSteps<Opening> {
  const { claims, hooks } = connection.context.dependencies;
  const isAssigned = packet.clientId === "";
  let claimedAt = claims === null ? 0 : yield* claimSession(connection, claims, { ...terms, isAssigned }, entitlement);
  if (terms.cleanStart) return { claimedAt, cleanStart: true, denied: nothingDenied };
  const denied = yield* checkResume(connection, terms.clientId, function* () {
    yield* entitlement.checkHere();
    if (claims !== null) claimedAt = yield* claimSession(connection, claims, { ...terms, isAssigned }, entitlement);
  });
  return {
    claimedAt,
    cleanStart: denied.some(({ withdrawal }) => withdrawal === undefined) && hooks.afterConnect === null,
    denied,
  };
}

/** Moves the client's session to this shard, and returns the claim's timestamp. */
function* claimSession(
  connection: Connection,
  claims: SessionClaims,
  { clientId, cleanStart, expirySeconds, isAssigned }: ConnectParameters & { readonly isAssigned: boolean },
  entitlement: SessionEntitlement,
): PacketSteps<number> {
  const client = { clientId, cleanStart, isPersistent: expirySeconds > 0, isAssigned };
  const claim = (arrivedAt?: number): PacketSteps<[ClaimOutcome, number | undefined]> =>
    awaitResult((resume) =>
      claims.claim({ ...client, userName: entitlement.userName, arrivedAt }, (result, timestamp) =>
        resume([result, timestamp]),
      ),
    );
  const arrivedAt = connection.context.arrivals.get(connection)?.timestamps.shift();
  let [outcome, claimedAt = 0] = yield* claim(arrivedAt);
  if (outcome === "foreign") {
    yield* entitlement.checkElsewhere();
    [outcome, claimedAt = 0] = yield* claim();
  }
  if (outcome === "foreign") entitlement.refuse();
  // A CONNACK would have to guess Session Present: the claim has not learned whether a session exists, or whose it is.
  if (outcome === "superseded") refuseSuperseded();
  if (outcome === "unavailable") {
    throw new ConnectRefused(ReasonCode.serverUnavailable, "the session is temporarily unavailable");
  }
  return claimedAt;
}

function refuseSuperseded(): never {
  const reason = "a newer connection uses the same client identifier";
  throw new ConnectRefused(ReasonCode.serverUnavailable, reason, reason, "superseded");
}

/** Opens the session, accepts the client and calls the hooks. */
function openSession(
  connection: Connection,
  packet: ConnectPacket,
  terms: ConnectParameters & Pick<Opening, "claimedAt" | "denied">,
  connack: ConnackPacket,
): void {
  const { sessions, loop, journal, connectionOrder } = connection.context.dependencies;
  connection.keepAliveTimeoutMilliseconds = terms.keepAlive * 1500;
  connection.connectedAt = Math.floor(loop.wallTime());
  connection.claimed = null;
  const isStored = terms.expirySeconds > 0 && journal.log !== null;
  sessions.get(terms.clientId)?.writer?.beforeTakeover?.({ cleanStart: terms.cleanStart, isLate: false });
  const { denied } = terms;
  const foreign = denied.find(({ withdrawal }) => withdrawal === undefined) ?? null;
  // The mark of inherited messages is stored, and makes the next connection repeat a check that is not finished.
  if (!terms.cleanStart)
    connection.inherited =
      foreign !== null
        ? new InheritedMessages(connection)
        : inheritedMessagesOf(connection, sessions.get(terms.clientId), denied);
  if (!terms.cleanStart) inheritOrigins(connection, sessions.get(terms.clientId));
  const request = {
    clientId: terms.clientId,
    cleanStart: terms.cleanStart,
    denied: foreign,
    expirySeconds: terms.expirySeconds,
    writer: connection,
    permissions: connection.permissions,
    userName: connection.identity.userName,
    queueLimits: connection.limits,
    will: terms.will,
    claimedAt: terms.claimedAt,
    keepAliveSeconds: terms.keepAlive,
    lastConnection: isStored ? encodeLastConnection(describeConnection(connection)) : "",
  };
  const { session, present, promises } = sessions.open(request);
  connection.open(session);
  connection.isBridge = packet.bridge;
  if (connectionOrder.join(connection)) limiterOf(connection);
  const isIntact = present && !takeSubscriptionLoss(session);
  const accepted = { ...connack, sessionPresent: isIntact };
  // A session whose start is not in the replicated log may still lose to a session on another node.
  const isReturning = present && (journal.isReplicated !== true || journal.isSafe(session.durable?.begunAt ?? 0));
  if (present && connection.inherited !== null) sessions.groups.returns.resumeWithdrawals(session);
  const mayBeMadeAgain = connection.context.dependencies.hooks.afterConnect !== null;
  if (present && foreign === null && !mayBeMadeAgain) dropWithdrawn(connection, session, denied);
  const provisional =
    present && mayBeMadeAgain && (denied.length > 0 || hasDeniedUnknown(connection, session))
      ? new ProvisionalResume(connection, request, denied, accepted)
      : null;
  // [MQTT-3.1.2-7] A returning client is accepted even while the store is failing, though its will is not stored.
  const waitsForStore = promises && (!isReturning || journal.canCommit);
  if (provisional === null && waitsForStore) sendConnackWhenStored(connection, accepted);
  else if (provisional === null) sendPacket(connection, accepted);
  connection.context.events?.connected(connection, session, {
    cleanStart: terms.cleanStart,
    sessionPresent: accepted.sessionPresent,
  });
  logConnected(connection, present);
  recordLogin(connection);
  // A hook that subscribes only new sessions has to make its subscriptions again too.
  const hooks = notifyConnected(connection, session, isIntact && provisional === null, provisional?.onSubscribed);
  if (!present) return;
  session.rewind();
  // The hooks may adopt subscriptions that the client has made.
  const check = (): void => connection.context.statistics.refusedSubscriptions.check(session);
  if (hooks === null) check();
  else void hooks.finished.then(check);
  if (provisional !== null && hooks !== null) return void provisional.decideAfter(hooks, session);
  connection.context.streams?.resumed(connection, session);
  resumeReplays(connection, session);
  connection.pump();
}

function logConnected(connection: Connection, sessionPresent: boolean): void {
  connection.context.denials.logConnection("client connected", connection.context.settings, () => ({
    ...clientFields(connection.clientId),
    userName: connection.identity.userName,
    listener: connection.listener.name,
    address: connection.channel.remoteAddress,
    proxy: connection.channel.peer.proxy,
    tls: connection.channel.peer.tls?.version,
    serverName: connection.channel.peer.tls?.serverName,
    version: connection.version,
    sessionPresent,
  }));
}
