import type { Peer } from "../../foundation/base/mod.ts";
import type { FilterTarget, ReasonCode, TopicName } from "../../foundation/protocol/mod.ts";
import type { AuthenticationResult } from "./authentication-result.ts";

/**
 * An authenticated client. Do not keep a reference after the call: it would keep the connection in memory for as long
 * as the session exists.
 */
export interface Principal {
  readonly clientId: string;
  /** User name, groups and per-client rules. */
  readonly identity: AuthenticationResult;
  /** The origin of the connection. Created lazily. */
  readonly peer: Peer;
  /** Name of the listener that accepted the connection. */
  readonly listener: string;
  /** The client's tenant, whether it comes from the listener, the certificate or the credentials. */
  readonly tenant?: string | undefined;
}

/** The access rule that denies a request. It is never sent to the client. */
export interface DenyingRule {
  /** The rule's file and line. */
  readonly origin: string;
  /** The rule as it is written. Empty for a rule that is in no file. */
  readonly text: string;
}

/** What the store knows of the client of a will or of a session. */
export interface FormerClient {
  readonly clientId: string;
  readonly userName: string | null;
  readonly tenant: string | undefined;
  /** Empty if it is unknown. */
  readonly listener: string;
  readonly groups: readonly string[];
}

/** An authorization decision. */
export type Decision =
  | { readonly allowed: true }
  | {
      readonly allowed: false;
      /** The Reason String. Never reveals the permissions of other clients. */
      readonly reason: string;
      /** Default: 0x87 Not authorized. */
      readonly reasonCode?: ReasonCode;
      /** True if the request could not be checked, so the client should try again later. */
      readonly isTemporary?: boolean;
      /** True if a service has returned no verdict, as for a wrong token. Such a denial never deletes stored data. */
      readonly isUnconfirmed?: boolean;
      /** True if the rule does nothing but discard these messages. */
      readonly isIntended?: boolean;
      /** Absent if the default has decided. A database, a service or a hook need not name itself. */
      readonly rule?: DenyingRule | undefined;
      /** Present if a hook has returned nothing. `unclear`: it has never returned true, so it may mean to allow. */
      readonly missingVerdict?: "denial" | "unclear";
    };

/** The shared allow decision, which avoids an allocation per check. */
export const allowed: Decision = Object.freeze({ allowed: true });

/**
 * The permissions of one connected client, checked for every message. Cached decisions are synchronous and allocate
 * nothing. A promise suspends only that client, and never rejects because of client input.
 */
export interface Permissions {
  /** Checked once, after authentication. */
  mayConnect(): Decision | Promise<Decision>;
  /** Checked for each message, and for the will both at CONNECT and when it is published. */
  mayPublish(topic: TopicName): Decision | Promise<Decision>;
  /** True if a `forbid` rule denies publishing to the topic. Checked for the topic that hooks and rules have set. */
  forbids?(topic: TopicName): boolean;
  /** Checked for each filter of a SUBSCRIBE. For a shared subscription, the filter after the share name is checked. */
  maySubscribe(target: FilterTarget): Decision | Promise<Decision>;
  /**
   * Checked for each subscription when the same user resumes a session. Denies only if the right to subscribe is
   * withdrawn in a way that {@link mayReceive} does not enforce. Absent: every subscription stays.
   */
  mayKeep?(target: FilterTarget): Decision | Promise<Decision>;
  /** Checked before each delivery, including retained, queued and shared messages. */
  mayReceive(topic: TopicName): boolean;
  /**
   * True if the client may receive the topic, but a rule keeps it from subscribing to it. Streams and queues withhold
   * such topics, because their subscriptions do not name the topics that they deliver.
   */
  hides?(topic: TopicName): boolean;
  /** If present, `mayReceive` is only a prediction, and every message must also pass this gate when it is sent. */
  readonly receiveGate?: ReceiveGate | undefined;
  /** True if a decision may need a lookup in a database or service. */
  readonly isExternal?: boolean | undefined;
}

/** Delays deliveries until a database or service has decided on their topics. */
export interface ReceiveGate {
  /**
   * Returns whether a QoS 1 or 2 message may be sent. Null: not known yet, so the message stays in its queue until the
   * gate calls `sender.pumpLater`.
   */
  decide(topic: TopicName, sender: { pumpLater(): void }): boolean | null;
  /** Returns whether a QoS 0 message may be sent. Null: wait with {@link decide}, or {@link hold} the message. */
  decideInOrder(topic: TopicName): boolean | null;
  /** Calls `release` after the decision, in the order of the calls. Returns false if too much is held already. */
  hold(topic: TopicName, bytes: number, release: (decision: Decision) => void): boolean;
}

/** The access rights of one client that are kept in a database or service. */
export interface ExternalAccess {
  /** Returns permissions that allow what either the external rights or `configured` allow. */
  extend(configured: Permissions): Permissions;
  /**
   * If present, the external rights decide first, and `configured` includes `acl.default`. Returns true for a question
   * that they leave to `configured`.
   */
  defers?(question: Exclude<AccessQuestion, { readonly action: "connect" }>): boolean;
  /** Looks up the decision for the next {@link explain}, unless it is cached. */
  prepare?(question: AccessQuestion): Promise<void>;
  /** Explains the external decision from cached results. */
  explain(question: Exclude<AccessQuestion, { readonly action: "connect" }>): AccessAnswer;
}

/** A request to authorize. */
export type AccessQuestion =
  | { readonly action: "connect" }
  | { readonly action: "publish" | "receive"; readonly topic: TopicName }
  | { readonly action: "subscribe"; readonly target: FilterTarget };

/** A decision with an explanation for operators. Never sent to the client. */
export interface AccessAnswer {
  readonly allowed: boolean;
  readonly explanation: string;
  /** The explanation without the text of the deciding rule. Absent: it does not quote a rule. */
  readonly summary?: string;
  /** The deciding rule after its file and line. */
  readonly rule?: string;
  /** The file and line of the deciding rule. */
  readonly origin?: string;
  /** The deciding rule, if it denies the request. */
  readonly denial?: DenyingRule | undefined;
  /** True if no rights from authentication can change the decision. */
  readonly isFinal?: boolean;
}

/** Authorizes the actions of clients. */
export interface Authorizer {
  /** Returns an authorizer that decides as if `acl.file` had this valid text. Absent without access files. */
  withRules?(text: string): Promise<Pick<Authorizer, "explain">>;
  /** Returns the permissions of a newly authenticated client, or null if it is unrestricted. */
  permissionsOf(principal: Principal): Permissions | null;
  /** True if a rule denies a client that has left this topic, whatever its unknown groups, address and own rules. */
  deniesFormer?(client: FormerClient, topic: TopicName, rules: "forbid" | "forbidAndDeny"): boolean;
  /** False if {@link formerMaySubscribe} allows everything. */
  hasRules?(): boolean;
  /** Denies a client that has left only what it would be denied at any address. `forbid`: it may have its own rules. */
  formerMaySubscribe?(client: FormerClient, target: FilterTarget, rules: "forbid" | "all"): Decision;
  /** Explains which rule decides a request of this client. */
  explain(principal: Principal, question: AccessQuestion): AccessAnswer;
  /** Returns the file and line of the rule with this text, or null if no file in use has it. */
  locate?(text: string): string | null;
  /** Stops timers and pending work. */
  close(): void;
}
