// Predicts the outcome of a CONNECT, PUBLISH or SUBSCRIBE by repeating the broker's checks without side effects.
import type { AccessAnswer, AuthenticationResult, Verdict } from "../../security/authentication/mod.ts";
import { formatDuration, type Peer, peerText } from "../../foundation/base/mod.ts";
import {
  checkClientId,
  checkListenerRules,
  type ClientStatus,
  clientStatusOf,
  type ConnectionContext,
  fitsLimits,
  limitFor,
  type ListenerContext,
  mayHaveSession,
  resolveTenant,
  tenantLockOf,
  topicLimit,
} from "../../mqtt/connection/mod.ts";
import { type Client, predictTopic } from "../../mqtt/hooks/mod.ts";
import {
  hasWildcard,
  isTopicName,
  localName,
  parseAddress,
  parseFilter,
  ProtocolError,
  type Qos,
  qualified,
  ReasonCode,
} from "../../foundation/protocol/mod.ts";
import type { Topic } from "../../mqtt/router/mod.ts";
import { hypotheticalPublication, Limit, quotasOf, type RefusalCause } from "../../mqtt/session/mod.ts";
import type { ClientArgs } from "./clients.ts";
import { explainAccess, type RuleVisibility } from "./explain-access.ts";
import type { OperationShard } from "./operation.ts";
import type { Addressed } from "./streams/explain-consumers.ts";
import { checkedTenant, routedTopicOf, sessionKeyOf } from "./tenants.ts";
import { type requestCauses, requestRemarks } from "./explain-causes.ts";

/** An actual or hypothetical client request. */
export interface RequestArgs extends ClientArgs, RuleVisibility {
  readonly action: "connect" | "publish" | "subscribe";
  /** The topic name of a message, or the filter of a subscription. */
  readonly topic?: string;
  /** Default 0. */
  readonly qos?: Qos;
  readonly retain?: boolean;
  /**
   * The identity to assume. If none of these four fields is set, a connected client's own identity is used. Any other
   * client defaults to no user name, a loopback address and the first listener.
   */
  readonly userName?: string;
  readonly groups?: readonly string[];
  /** IP address, or `unix`. */
  readonly address?: string;
  readonly listener?: string;
  /** Checked for `connect`. If omitted, a client with a user name counts as authenticated. */
  readonly password?: string;
  /** For `connect`: the broker has accepted this identity before, so authentication is skipped. */
  readonly isAuthenticated?: boolean;
  /** For `connect` without a password: check that the user exists. The result reveals user names. */
  readonly checksUser?: boolean;
  /** If true, the shard evaluates the request even though it does not own the client's session. */
  readonly isAssumed?: boolean;
}

/** A request of a client whose own rules may be unknown. */
type AskedArgs = RequestArgs & { readonly mayHaveOwnRules: boolean };

/** Whether a request would be allowed now, and why. */
export interface RequestExplanation {
  readonly allowed: boolean;
  /** A human-readable description of the first failing check, or of the rule that allows the request. */
  readonly explanation: string;
  readonly cause: (typeof requestCauses)[number];
  /** The values in the explanation, such as a rule or a limit. */
  readonly about: Readonly<Record<string, string | number>>;
  /** The findings appended to the explanation. */
  readonly remarks: readonly (typeof requestRemarks)[number][];
}

function denied(
  cause: RequestExplanation["cause"],
  explanation: string,
  about: RequestExplanation["about"] = {},
): RequestExplanation {
  return { allowed: false, explanation, cause, about, remarks: [] };
}

/** Converts the decision of the access rules to an explanation. */
function byRules({ allowed, explanation }: AccessAnswer): RequestExplanation {
  return { allowed, explanation, cause: "rules", about: { rule: explanation }, remarks: [] };
}

const remarkTexts = {
  takesOver: "the client is already connected; the new connection would take over its session",
  readSlowly: "the client sends faster than its limits allow, and is throttled",
  noDestination: "no stream or queue has this name, so this is an ordinary filter; to share a topic, use $share/GROUP/",
  hooksLater: "hooks may still refuse or change it",
  targetChecked: "if a hook changes the topic, the new topic is checked too",
  targetUnchecked: "a hook may move it to a denied topic, because acl.check_rewritten_topics is false",
  ownRules: "the client is not connected, and rights from its token, database or service may decide differently",
} as const;

/** Appends the applicable remarks to a decision. */
function withRemarks(
  decision: AccessAnswer,
  isTrue: Partial<Record<keyof typeof remarkTexts, boolean>>,
): RequestExplanation {
  const remarks = requestRemarks.filter((remark) => isTrue[remark] === true);
  const explanation = [decision.explanation, ...remarks.map((remark) => remarkTexts[remark])].join("; ");
  return { ...byRules(decision), explanation, remarks };
}

function refusedByHook({ reason = "no reason given" }: { readonly reason?: string }): RequestExplanation {
  return denied("hook", `a hook refuses it: ${reason}`, { reason });
}

/**
 * Explains what would happen to a request, applying the checks in the broker's own order. It changes no state or
 * counters. Returns null if another shard may own the session.
 * @throws TypeError if the topic name or filter is invalid
 */
export async function explainRequest(shard: OperationShard, args: RequestArgs): Promise<RequestExplanation | null> {
  const { context } = shard;
  if (args.isAssumed !== true && context.dependencies.sessions.get(sessionKeyOf(args)) === null) return null;
  const listener = context.listeners.get(args.listener ?? "") ?? [...context.listeners.values()][0];
  if (listener === undefined || (args.listener !== undefined && listener.name !== args.listener)) {
    const listeners = [...context.listeners.keys()].join(", ");
    return denied("noListener", `there is no listener ${args.listener ?? ""}; there are ${listeners}`, { listeners });
  }
  if (args.action === "connect") return explainConnect(context, args, listener);
  const standing = hasIdentity(args) ? null : clientStatusOf(context, sessionKeyOf(args));
  const known = standing === null ? await lookUpIdentity(args, listener) : null;
  const requester = standing ?? assumed(args, listener, known ?? identityOf(args));
  // Without a lookup, the rights in a database or service are unknown too.
  const { rulesFrom } = listener.authenticator;
  const isUnknown = rulesFrom === "login" || (rulesFrom === "lookup" && args.hidesRuleText === true);
  const asked = {
    ...args,
    mayHaveOwnRules: standing === null && known === null && args.userName !== undefined && isUnknown,
  };
  const loaded = context.streams === null ? null : await import("./streams/explain-consumers.ts");
  const { topic = "" } = args;
  const text = args.action === "subscribe" ? (parseFilter(topic)?.filter ?? topic) : topic;
  const addressed = (await loaded?.addressedBy(shard, args.tenant, text)) ?? null;
  if (args.action === "subscribe") return explainSubscribe(context, asked, requester, addressed);
  if (addressed === null) return explainPublish(context, asked, requester);
  const reason = `this is the address of the ${addressed.kind} ${addressed.name}; publish to a topic that it stores`;
  return denied("badTopic", reason, { reason });
}

/** Returns true if the arguments specify the client's identity. */
function hasIdentity({ userName, groups, address, listener }: RequestArgs): boolean {
  return [userName, groups, address, listener].some((given) => given !== undefined);
}

function identityOf({ userName, groups = [], tenant: choice }: RequestArgs): AuthenticationResult {
  const tenant = checkedTenant(choice);
  return { userName: userName ?? null, groups, ...(tenant === undefined ? {} : { tenant }) };
}

/** Returns the identity from the user's file or database, or null. A viewer must not learn which users exist. */
async function lookUpIdentity(args: RequestArgs, listener: ListenerContext): Promise<AuthenticationResult | null> {
  const { clientId, userName, groups } = args;
  if (userName === undefined || args.hidesRuleText === true) return null;
  const tenant = listener.tenant ?? checkedTenant(args.tenant);
  const request = { clientId, userName, password: null, peer: peerOf(args), listener: listener.name, tenant };
  const verdict = await listener.authenticator.assume?.(request);
  if (verdict?.kind !== "accepted" || (tenant !== undefined && (verdict.tenant ?? tenant) !== tenant)) return null;
  return { ...identityOf(args), ...verdict, ...(groups === undefined ? {} : { groups }) };
}

function peerOf({ address = "127.0.0.1" }: RequestArgs): Peer {
  return { address, port: 0, proxy: null, tls: null, certificate: null, identity: null };
}

/** Builds the state of a hypothetical client. */
function assumed(args: RequestArgs, listener: ListenerContext, identity: AuthenticationResult): ClientStatus {
  const { name, limits } = listener;
  const { clientId } = args;
  const peer = peerOf(args);
  const { userName, groups = [], tenant = listener.tenant } = identity;
  const remoteAddress = peerText(peer);
  const client: Client = {
    id: clientId,
    tenant,
    userName,
    groups,
    listener: name,
    peer,
    remoteAddress,
    protocolVersion: 5,
  };
  return {
    client,
    principal: { clientId, identity, peer, listener: name, tenant },
    limits,
    isResting: false,
    isHeldBack: false,
    heldBackMilliseconds: 0,
  };
}

async function explainConnect(
  context: ConnectionContext,
  args: RequestArgs,
  listener: ListenerContext,
): Promise<RequestExplanation> {
  const { authorizer, admission, sessions } = context.dependencies;
  const denial = checkAdmission(context, args, listener);
  if (denial !== null) return denial;
  const known =
    args.password === undefined && args.isAuthenticated !== true ? await lookUpIdentity(args, listener) : null;
  const verdict: Verdict = known === null ? await authenticate(args, listener) : { ...known, kind: "accepted" };
  if (verdict.kind !== "accepted") {
    const reason = verdict.kind === "refused" ? verdict.reason : "no authenticator recognizes the client";
    return denied("authentication", `authentication: ${reason}`, { reason });
  }
  const identity = { ...identityOf(args), ...verdict };
  const source = listener.clientIds?.source ?? "client";
  const ownId =
    source === "client"
      ? args.clientId
      : (identity.userName ?? (source === "any user name" ? args.userName : null) ?? "");
  if (source !== "client" && ownId === "") {
    const reason = "the listener requires a user name (use_user_name_as_client_id)";
    return denied("clientId", reason, { reason });
  }
  const { principal } = assumed({ ...args, clientId: ownId }, listener, identity);
  // The arguments cannot describe a certificate, so a listener that requires a certificate is assumed to get one.
  const joined = resolveTenant(
    { listener: listener.tenant === undefined ? {} : { tenant: listener.tenant }, channel: principal },
    principal.identity,
  );
  if (!joined.ok) return denied("authentication", `authentication: ${joined.error}`, { reason: joined.error });
  if (tenantLockOf(context, joined.tenant ?? "") !== null) {
    return denied("banned", `the tenant ${joined.tenant} is suspended`, { who: joined.tenant ?? "" });
  }
  const clientId = qualified(joined.tenant, ownId);
  const access = await explainAccess(authorizer, principal, { action: "connect" }, args);
  if (!access.allowed) return byRules(access);
  const { userName } = principal.identity;
  if (admission.kept?.hasInTenant("client", clientId) === true) {
    return denied("banned", "the client is banned; see bans_file", { who: ownId });
  }
  if (userName !== null && admission.kept?.hasInTenant("user", qualified(joined.tenant, userName)) === true) {
    return denied("banned", `the user ${userName} is banned; see bans_file`, { who: userName });
  }
  if (!(await mayHaveSession({ context, listener, identity }, clientId))) return ofOtherUser(args, listener, identity);
  const banned = admission.banLeft("flapping", clientId, context.turn.now);
  if (banned > 0) {
    const seconds = secondsIn(banned);
    const text = `the client is banned for ${formatDuration(seconds)}, because it reconnected too often`;
    return denied("reconnects", text, { seconds });
  }
  const session = sessions.get(clientId);
  const { sessionsMax: limit } = context.settings;
  if (session === null && sessions.size + context.statistics.otherShards.sessions >= limit) {
    return denied("maxSessions", `there are ${limit} sessions, which is the limit (max_sessions)`, { limit });
  }
  const tenant = joined.tenant === undefined ? undefined : context.statistics.tenants.all.get(joined.tenant);
  if (tenant !== undefined) {
    const { connectionsMax, sessionsMax } = quotasOf(sessions.settings, tenant.name);
    if (session?.online !== true && tenant.clients + tenant.otherShards.clients >= connectionsMax) {
      const text = `the tenant has ${connectionsMax} connected clients, which is its quota (max_connections)`;
      return denied("maxConnections", text, { limit: connectionsMax });
    }
    if (session === null && tenant.sessions + tenant.otherShards.sessions >= sessionsMax) {
      const text = `the tenant has ${sessionsMax} sessions, which is its quota (max_sessions)`;
      return denied("maxSessions", text, { limit: sessionsMax });
    }
  }
  return withRemarks(access, { takesOver: session?.online === true });
}

/** Only a login shows whether a user name is passed through, so an assumed name counts as verified. */
function ofOtherUser(
  { password }: RequestArgs,
  { authenticator }: ListenerContext,
  { userName }: AuthenticationResult,
): RequestExplanation {
  const mayBePassedThrough =
    password === undefined && userName !== null && authenticator.mayVerifyUser?.(userName) === false;
  const reason =
    "the client identifier belongs to another user (session_ownership); see akasa sessions release" +
    (mayBePassedThrough ? "; the result can depend on the login, so repeat the question with a password" : "");
  return denied("clientId", reason, { reason });
}

/** Applies the limits and bans that are checked before authentication. */
function checkAdmission(
  { dependencies, settings, statistics, connections, turn }: ConnectionContext,
  args: RequestArgs,
  { limiter, name, clientIds }: ListenerContext,
): RequestExplanation | null {
  const { admission } = dependencies;
  const { address } = peerOf(args);
  const { connectionsMax } = settings;
  if (connections.size + statistics.otherShards.connections >= connectionsMax) {
    const text = `${connectionsMax} clients are connected, which is the limit (max_connections)`;
    return denied("maxConnections", text, { limit: connectionsMax });
  }
  if (admission.overload.memoryOver)
    return denied("maxMemory", "the process uses more memory than max_memory_bytes allows");
  if (!dependencies.memory.admitsClient()) return denied("maxMemory", "the memory budget is used up");
  if (admission.overload.loopLate) return denied("loopDelay", "the event loop delay exceeds max_event_loop_delay_ms");
  const limit = limiter.limitFor(address);
  if (limit === Limit.listenerConnections) {
    const text = `the listener ${name} has reached its connection limit`;
    return denied("listenerConnections", text, { listener: name });
  }
  if (limit === Limit.addressConnections) {
    const text = `${address} has reached max_connections_per_address`;
    return denied("addressConnections", text, { address });
  }
  try {
    checkClientId({ version: 5, clientId: args.clientId, cleanStart: true }, settings);
    checkListenerRules(clientIds, args.clientId, args.clientId === "" ? "auto-" : args.clientId);
  } catch (error) {
    if (error instanceof ProtocolError) return denied("clientId", error.message, { reason: error.message });
    throw error;
  }
  if (limiter.isTooFast(turn.now)) {
    return denied("connectRate", "the connection rate exceeds max_connects_per_second");
  }
  if (admission.kept?.has("address", address) === true) {
    return denied("banned", `${address} is banned; see bans_file`, { who: address });
  }
  if (admission.kept?.has("client", args.clientId) === true) {
    return denied("banned", "the client is banned; see bans_file", { who: args.clientId });
  }
  const banned = admission.banLeft("logins", address, turn.now);
  if (banned === 0) return null;
  const seconds = secondsIn(banned);
  return denied("bannedForNow", `${address} is banned for ${formatDuration(seconds)} after failed logins`, {
    address,
    seconds,
  });
}

/** Runs the listener's authenticators as CONNECT does, but a failure does not count towards a ban. */
async function authenticate(
  args: RequestArgs,
  { authenticator, name, tenant: listenerTenant }: ListenerContext,
): Promise<Verdict> {
  const { clientId, userName = null, password } = args;
  if (args.isAuthenticated === true) return { kind: "accepted", ...identityOf(args) };
  if (userName !== null && password === undefined) {
    if (args.checksUser !== true || authenticator.mayKnowUser?.(userName) !== false)
      return { kind: "accepted", ...identityOf(args) };
    return { kind: "refused", reasonCode: ReasonCode.badUserNameOrPassword, reason: "there is no such user" };
  }
  const secret = password === undefined ? null : Buffer.from(password);
  const peer = peerOf(args);
  const tenant = listenerTenant ?? checkedTenant(args.tenant);
  return authenticator.authenticate({ clientId, userName, password: secret, peer, listener: name, tenant });
}

async function explainPublish(
  { dependencies, settings }: ConnectionContext,
  args: AskedArgs,
  { client, principal, limits, isResting }: ClientStatus,
): Promise<RequestExplanation> {
  const { topic: name = "", qos = 0, retain = false } = args;
  if (!isTopicName(name)) throw new TypeError(`not a topic name: ${name}`.slice(0, 200));
  const { authorizer, hooks, router } = dependencies;
  if (qos > limits.maximumQos) {
    const limit = limits.maximumQos;
    return denied("maxQos", `QoS ${qos} is above max_allowed_qos, which is ${limit}`, { qos, limit });
  }
  if (retain && !limits.retainAvailable) {
    return denied("noRetained", "retained messages are disabled (retain_available)");
  }
  const topic = router.topics.findName(routedTopicOf({ topic: name, tenant: args.tenant }));
  const refusal = topicLimit(limits, topic.levels, Buffer.byteLength(name)) ?? topic.localRefusal;
  if (refusal !== null) return denied("badTopic", refusal.reason, { reason: refusal.reason });
  const access = await explainAccess(authorizer, principal, { action: "publish", topic: name }, args);
  const ownRules = args.mayHaveOwnRules && access.isFinal !== true;
  if (!access.allowed) return withRemarks(access, { ownRules });
  if (hooks.authorizePublish !== null) {
    const decision = await hooks.decide(hooks.authorizePublish, { client, topic: name, qos, retain, will: false });
    if (decision?.kind === "refused") return refusedByHook(decision);
  }
  const hooksLater = hooks.beforePublish !== null && hooks.wants(name);
  const remarks = { readSlowly: isResting, hooksLater, ownRules };
  const prediction = hooksLater ? predictTopic(hooks.modules, name, client) : null;
  const target = prediction === null ? name : prediction.kind === "unknown" ? null : prediction.topic;
  if (target === name) return (await explainRoom(dependencies, topic, args)) ?? withRemarks(access, remarks);
  const { checksRewrittenTopics } = settings;
  const isKnown = target !== null && isTopicName(target);
  const targetAccess = isKnown
    ? await explainAccess(authorizer, principal, { action: "publish", topic: target }, args)
    : null;
  if (
    isKnown &&
    targetAccess?.allowed === false &&
    (checksRewrittenTopics || targetAccess.isFinal === true || prediction?.kind === "delayed")
  ) {
    const rule = targetAccess.explanation;
    return denied("targetDenied", `a hook changes the topic to ${target}: ${rule}`, { target, rule });
  }
  if (isKnown && checksRewrittenTopics && hooks.authorizePublish !== null) {
    const decision = await hooks.decide(hooks.authorizePublish, { client, topic: target, qos, retain, will: false });
    if (decision?.kind === "refused") return refusedByHook(decision);
  }
  const mayBeDenied = targetAccess?.allowed !== true && authorizer.permissionsOf(principal) !== null;
  const targetUnchecked = !checksRewrittenTopics && mayBeDenied;
  return withRemarks(access, { ...remarks, targetChecked: checksRewrittenTopics, targetUnchecked });
}

const fullTexts: Readonly<Record<RefusalCause, string>> = {
  store: "the message needs the store, which is full or failing",
  memory: "the memory budget has no room for the message",
  session: "the queue of a subscriber is full",
  group: "the backlog of a shared subscription is full",
  workQueue: "a work queue is full",
  flow: "the queue of a flow is full",
  flowQuota: "the tenant has reached its quota in the queues of flows",
};

/** Returns null unless the store or a queue would refuse a small QoS 1 or 2 message now. */
async function explainRoom(
  { dispatcher, loop, router }: ConnectionContext["dependencies"],
  entry: Topic,
  args: AskedArgs,
): Promise<RequestExplanation | null> {
  const { qos = 0, retain = false } = args;
  if (qos === 0) return null;
  await dispatcher.storeAdmission.probe(entry);
  // The topic table may have evicted the entry during a wait.
  const topic = router.topics.findName(entry.name);
  const head = { qos, retain, publisherId: sessionKeyOf(args), receivedAt: loop.now() };
  const verdict = dispatcher.verdicts.judgeNew(hypotheticalPublication(topic, head), topic);
  if (verdict.kind !== "refused") return null;
  const receiver = localName(dispatcher.verdicts.fullSessionOf(verdict, topic) ?? verdict.receiver ?? "");
  const text = `${fullTexts[verdict.cause]}${receiver === "" ? "" : ` (${receiver})`}`;
  return denied("noRoom", text, { full: verdict.cause, receiver });
}

async function explainSubscribe(
  context: ConnectionContext,
  args: AskedArgs,
  { client, principal, limits }: ClientStatus,
  addressed: Addressed | null,
): Promise<RequestExplanation> {
  const { topic: filter = "", qos = 0 } = args;
  const target = parseFilter(filter);
  if (target === null) throw new TypeError(`not a topic filter: ${filter}`.slice(0, 200));
  const { authorizer, hooks, sessions } = context.dependencies;
  const checked = addressed === null ? target : { ...target, filter: addressed.withoutPosition };
  const access = await explainAccess(authorizer, principal, { action: "subscribe", target: checked }, args);
  const ownRules = args.mayHaveOwnRules && access.isFinal !== true;
  if (!access.allowed) return withRemarks(access, { ownRules });
  const ofGroup = target.shareName === null ? null : addressed?.groupProblem(target.shareName);
  const problem = ofGroup ?? addressed?.problem ?? null;
  if (problem !== null) return denied("badTopic", problem, { reason: problem });
  const definition = addressed?.destination.definition;
  if (definition?.kind === "queue" && (args.qos ?? 1) < (definition.workerQosMin ?? 1)) {
    const reason = "this queue requires QoS 1 (min_worker_qos)";
    return denied("badTopic", reason, { reason });
  }
  if (hooks.authorizeSubscribe !== null) {
    const decision = await hooks.decide(hooks.authorizeSubscribe, { client, filter, qos });
    if (decision?.kind === "refused") return refusedByHook(decision);
  }
  if (!fitsLimits(limits, target)) {
    return denied("longFilter", "the filter is longer than max_topic_bytes or max_topic_levels allows");
  }
  if (target.shareName !== null && !limits.sharedSubscriptionAvailable) {
    return denied("noShared", "shared subscriptions are disabled (shared_subscription_available)");
  }
  if (hasWildcard(target.filter) && !limits.wildcardSubscriptionAvailable) {
    return denied("noWildcards", "wildcards are disabled (wildcard_subscription_available)");
  }
  const session = sessions.get(sessionKeyOf(args));
  const routed = { ...target, filter: qualified(args.tenant, target.filter) };
  const isNew = session !== null && session.subscriptions.get(routed) === null;
  const reached = isNew ? limitFor({ limits, context }, session, target.filter) : null;
  if (reached === Limit.subscriptions) {
    const limit = session?.subscriptions.size ?? 0;
    return denied("subscriptions", `the client has ${limit} subscriptions, which is its limit`, { limit });
  }
  if (reached !== null) {
    const text = "subscription memory has reached max_subscription_bytes or the memory budget";
    return denied("subscriptionBytes", text);
  }
  const noDestination = addressed === null && parseAddress(target.filter) !== null;
  return withRemarks(access, { hooksLater: hooks.beforeSubscribe !== null, noDestination, ownRules });
}

function secondsIn(milliseconds: number): number {
  return Math.ceil(milliseconds / 1000);
}
