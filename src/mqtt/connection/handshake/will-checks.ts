// Runs the `beforePublish` hooks and rules on a will when it is due, so that the current ones decide.
import { FaultLogger } from "../../../foundation/base/mod.ts";
import type { Decision } from "../../../security/authentication/mod.ts";
import {
  type Client,
  type Delayed,
  type Dropped,
  hookFailureOf,
  HookMessage,
  type HookPoint,
  type Refused,
} from "../../hooks/mod.ts";
import { localName, ReasonCode, tenantOf } from "../../../foundation/protocol/mod.ts";
import {
  DeniedAction,
  type Discard,
  noteDiscarded,
  revokedWill,
  type Session,
  type WillCheck,
} from "../../session/mod.ts";
import { decodeLastConnection, decodeSender, type Publication } from "../../../storage/store/mod.ts";
import { decideTarget, targetDenied } from "../access/access-chain.ts";
import { shown } from "../client-problems.ts";
import { ConnectedClient } from "../connected-client.ts";
import type { Connection } from "../connection.ts";
import type { ConnectionContext } from "../context.ts";
import { hasRevokedCredential } from "../access/stored-credential.ts";

type Checked = ReturnType<WillCheck["apply"]>;

const deniedTopic: Discard = {
  cause: "access",
  reason: "an access rule denies the topic of the will",
  problem: "publishDenied",
};

/** A will on its way through the checks. */
interface CheckedWill {
  readonly will: Publication;
  readonly sender: Connection | undefined;
  readonly client: Client;
  readonly point: HookPoint<"beforePublish">;
}

/** The {@link WillCheck} of a shard. */
export class WillChecks implements WillCheck {
  readonly #context: ConnectionContext;
  /** A will from the store or from another shard has no entry. */
  readonly #senders = new WeakMap<Publication, Connection>();
  #loading: Promise<void> | null = null;
  /** The wills with a TLS credential whose connections this shard checks itself. */
  readonly #local = new WeakSet<Publication>();
  /** Null once the listeners have loaded their CAs and CRLs. */
  #opening: PromiseWithResolvers<void> | null = Promise.withResolvers();

  constructor(context: ConnectionContext) {
    this.#context = context;
  }

  /** Holds wills back until the rules are loaded. A stored will can be due earlier. */
  holdUntil(loaded: Promise<unknown>): void {
    this.#loading = loaded.then(() => void (this.#loading = null));
  }

  /** True until the rules are loaded. */
  get isLoading(): boolean {
    return this.#loading !== null;
  }

  /** Releases the restored wills that have a TLS credential. */
  listenersOpened(): void {
    this.#opening?.resolve();
    this.#opening = null;
  }

  /** Call when a connection opens, and again when it ends, because the first rule may have been added meanwhile. */
  recordSender(connection: Connection, { will }: Session): void {
    if (will !== null && will.publication.author !== null) this.#local.add(will.publication);
    if (will !== null && this.#context.dependencies.hooks.beforePublish !== null)
      this.#senders.set(will.publication, connection);
  }

  apply(will: Publication, lastConnection: string | null): Checked {
    if (this.#loading !== null) return this.#loading.then(() => this.apply(will, lastConnection));
    const { author, tls, isListed } = decodeSender(will.author);
    if (tls !== null && !this.#local.has(will)) {
      if (this.#opening !== null) return this.#opening.promise.then(() => this.apply(will, lastConnection));
      if (hasRevokedCredential(this.#context, will)) return this.#discard(will, revokedWill);
    }
    const sender = this.#senders.get(will);
    // A retained or queued will must not keep its connection in memory.
    this.#senders.delete(will);
    // The original keeps its credential, because it may be stored again.
    const published = tls === null && isListed !== true ? will : Object.assign(will.copy(), { author });
    // The permissions of a will from the store are gone with its connection.
    if (lastConnection !== null && this.#deniesFormer(restoredClient(will, lastConnection), will, "forbidAndDeny"))
      return this.#discard(will, deniedTopic);
    const point = this.#context.dependencies.hooks.beforePublish;
    if (point === null) return published;
    const client = sender === undefined ? restoredClient(will, lastConnection ?? "") : new ConnectedClient(sender);
    return this.#runHooks({ will: published, sender, client, point }, published, 0);
  }

  #deniesFormer(
    { id, userName, tenant, listener, groups }: Client,
    { topic }: Publication,
    rules: "forbid" | "forbidAndDeny",
  ): boolean {
    const client = { clientId: id, userName: userName || null, tenant, listener, groups };
    return this.#context.dependencies.authorizer.deniesFormer?.(client, localName(topic.name), rules) === true;
  }

  /** Each hook gets a message of its own, so that a hook that fails leaves no changes behind, and skips no rule. */
  #runHooks(checked: CheckedWill, current: Publication, index: number): Checked {
    const call = checked.point.calls[index];
    if (call === undefined) return this.#checkTarget(checked, current);
    const message = new HookMessage(current, checked.client);
    message.will = true;
    // A module reuses the memory of its output, and the result may have to wait.
    message.keep();
    const conclude = (verdict: Refused | Dropped | Delayed | null): Checked => {
      // A will has a delay of its own.
      if (verdict === null || verdict.kind === "delayed")
        return this.#runHooks(checked, message.changed ? message.result() : current, index + 1);
      const origin = message.lastHook ?? call.origin;
      const hasFailed = origin.cause === "hook" && verdict.kind === "refused" && hookFailureOf(verdict) !== null;
      if (hasFailed || (origin.cause === "hook" && verdict.kind === "dropped"))
        this.#reportHook(checked, origin.source, hasFailed ? "failed on" : "dropped");
      if (hasFailed) return this.#runHooks(checked, current, index + 1);
      if (verdict.kind === "refused")
        return this.#refuse(checked, message.topic, verdict, { ...origin, problem: "publishRefused" });
      return this.#discard(checked.will, { ...origin, reason: "", isIntended: true });
    };
    const verdict = this.#context.dependencies.hooks.decide({ ...checked.point, calls: [call] }, message);
    return verdict instanceof Promise ? verdict.then(conclude) : conclude(verdict);
  }

  #reportHook({ will, client }: CheckedWill, source: string, outcome: "failed on" | "dropped"): void {
    const { dependencies, turn } = this.#context;
    const subject = `the hook ${source} has ${outcome} the will of client ${shown(client.id)} on ${shown(will.topic.name)}`;
    const fault = { kind: "willHookFailed", subject, tenant: client.tenant } as const;
    FaultLogger.noteRefusal(dependencies.hooks.logger, `${source} ${outcome}`, fault, turn.now);
  }

  #checkTarget(checked: CheckedWill, result: Publication): Checked {
    if (result.topic.name === checked.will.topic.name) return result;
    const refusal = this.#refusalOfTarget(checked, result);
    const finish = (known: Refused | null): Publication | null => {
      if (known === null) return result;
      const cause = known.reasonCode === ReasonCode.topicNameInvalid ? "limit" : "access";
      return this.#refuse(checked, localName(result.topic.name), known, { cause, problem: "publishDenied" });
    };
    return refusal instanceof Promise ? refusal.then(finish) : finish(refusal);
  }

  #refusalOfTarget({ sender, client }: CheckedWill, result: Publication): Refused | null | Promise<Refused | null> {
    const { router } = this.#context.dependencies;
    const limit = router.refusalOf(router.topics.findName(result.topic.name));
    if (limit !== null) return { kind: "refused", reasonCode: ReasonCode.topicNameInvalid, reason: limit.reason };
    if (sender === undefined) {
      // Without the connection, the client's permissions are unknown.
      const isDenied = this.#context.settings.checksRewrittenTopics || this.#deniesFormer(client, result, "forbid");
      return isDenied ? targetDenied : null;
    }
    const decision = decideTarget(sender, result.topic.name, result, "will");
    return decision instanceof Promise ? decision.then((later) => this.#refusalIn(later)) : this.#refusalIn(decision);
  }

  #refusalIn(decision: Decision): Refused | null {
    if (decision.allowed) return null;
    const { denied } = this.#context.statistics;
    denied[DeniedAction.publish] = (denied[DeniedAction.publish] as number) + 1;
    return { kind: "refused", reasonCode: decision.reasonCode ?? ReasonCode.notAuthorized, reason: decision.reason };
  }

  #refuse(
    { will, client }: CheckedWill,
    topic: string,
    { reasonCode, reason = "", summary = reason }: Refused,
    origin: Omit<Discard, "reason">,
  ): null {
    const { id: clientId, tenant, remoteAddress: address, listener } = client;
    const sender = { clientId, address, listener, ...(tenant === undefined ? {} : { tenant }) };
    const denial = { ...sender, action: "publish", topic, reasonCode, reason: summary } as const;
    this.#context.denials.report("will denied", () => denial, true, null);
    return this.#discard(will, { ...origin, reason: summary });
  }

  #discard(will: Publication, discard: Discard): null {
    noteDiscarded(this.#context.statistics, will, discard, this.#context.turn.now);
    return null;
  }
}

function restoredClient({ publisherId, userName }: Publication, lastConnection: string): Client {
  const last = decodeLastConnection(lastConnection);
  return {
    id: localName(publisherId),
    tenant: tenantOf(publisherId),
    userName: userName ?? last.userName,
    groups: last.groups,
    listener: last.listener ?? "",
    peer: { address: "", port: 0, proxy: null, tls: null, certificate: null, identity: null },
    remoteAddress: last.address ?? "",
    protocolVersion: last.protocolVersion === 3 || last.protocolVersion === 4 ? last.protocolVersion : 5,
  };
}
