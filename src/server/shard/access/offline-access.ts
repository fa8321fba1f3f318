// Evaluates the requests of one client without a running broker, with the broker's authenticators and authorizer.

import { RuleAuthorizer } from "../../../security/authorization/mod.ts";
import { BanList } from "../../../mqtt/admission/mod.ts";
import {
  type AccessAnswer,
  type AccessQuestion,
  AuthenticationCounters,
  type Principal,
  type Verdict,
  withSharedAccess,
} from "../../../security/authentication/mod.ts";
import { AkasaError, finishNow, type Peer, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import type { ClientListener, Config } from "../../../foundation/config/mod.ts";
import { qualified, ReasonCode } from "../../../foundation/protocol/mod.ts";
import { Authenticators } from "./authenticators.ts";
import { readBans } from "./kept-bans.ts";
import { brokerRuleOptions, listenerRuleOptions, ruleSuppliersOf } from "../hooks/rule-options.ts";

/** The client to evaluate. */
export interface AssumedClient {
  readonly listener: ClientListener;
  readonly clientId: string;
  readonly userName: string | null;
  /** Null: the client is assumed to know its password. */
  readonly password: string | null;
  /** Empty: the groups that authentication reports. */
  readonly groups: readonly string[];
  readonly address: string;
  readonly tenant: string | undefined;
  /** True: the question is whether the client may connect. Otherwise it is assumed to be connected. */
  readonly isConnecting: boolean;
}

/** A client as the broker would see it. */
export interface OfflineAccess extends Disposable {
  readonly principal: Principal;
  /** Why authentication refuses the client; null if it does not. */
  readonly refusal: string | null;
  /** The ban in `bans_file` that refuses a connecting client; null if there is none. */
  readonly ban: string | null;
  /** Why the client may have access rights that are not known here; null if all are known. */
  readonly doubt: string | null;
  explain(question: AccessQuestion): Promise<AccessAnswer>;
}

const services = { clock: systemClock, logger: silentLogger };

/** @throws AkasaError if an access file is invalid, or if a password is given and an authenticator cannot be opened */
export async function openOfflineAccess(config: Config, client: AssumedClient): Promise<OfflineAccess> {
  const { listener, clientId, userName, password, groups } = client;
  using stack = new DisposableStack();
  const authorizer = stack.adopt(await RuleAuthorizer.open(brokerRuleOptions(config), services), (one) => one.close());
  await authorizer.setListenerRules(listener.name, listenerRuleOptions(config, listener));
  const peer: Peer = { address: client.address, port: 0, proxy: null, tls: null, certificate: null, identity: null };
  const { verdict, doubt } = await identify(config, client, peer, stack);
  const known = verdict.kind === "accepted" ? verdict : { userName };
  const identity = groups.length === 0 ? known : { ...known, groups };
  const tenant = client.tenant ?? (verdict.kind === "accepted" ? verdict.tenant : undefined);
  const principal: Principal = { clientId, identity, peer, listener: listener.name, tenant };
  const ban = client.isConnecting && config.bans_file !== null ? await banOf(principal, config.bans_file) : null;
  const owned = stack.move();
  return {
    principal,
    refusal: verdict.kind === "refused" && (password !== null || doubt === null) ? verdict.reason : null,
    ban,
    doubt,
    async explain(question) {
      await principal.identity.externalAccess?.prepare?.(question);
      return authorizer.explain(principal, question);
    },
    [Symbol.dispose]: () => owned.dispose(),
  };
}

async function banOf(
  { clientId, identity: { userName }, peer, tenant }: Principal,
  path: string,
): Promise<string | null> {
  const bans = new BanList(() => systemClock.wallTime());
  finishNow(bans.replace(await readBans(path)));
  if (bans.has("address", peer.address)) return `${peer.address} is banned`;
  if (bans.hasInTenant("client", qualified(tenant, clientId))) return "the client is banned";
  const isUserBanned = userName !== null && bans.hasInTenant("user", qualified(tenant, userName));
  return isUserBanned ? `the user ${userName} is banned` : null;
}

async function identify(
  config: Config,
  { listener, clientId, userName, password, tenant, isConnecting }: AssumedClient,
  peer: Peer,
  stack: DisposableStack,
): Promise<{ readonly verdict: Verdict; readonly doubt: string | null }> {
  const unknown: Verdict = { kind: "unknown" };
  // A hook may accept a client that no authenticator knows.
  const checksLogin = isConnecting && config.hooks.length === 0 && config.plugins.length === 0;
  const needsLookup = config.auth.enable && (userName !== null || checksLogin);
  if (password === null && !needsLookup) return { verdict: unknown, doubt: null };
  let authenticators: Authenticators;
  try {
    authenticators = await Authenticators.open(config, { ...services, counters: new AuthenticationCounters() });
  } catch (error) {
    if (!(error instanceof AkasaError) || password !== null) throw error;
    // The access file can be tried on a machine that lacks the broker's users and secrets.
    const hasSuppliers = ruleSuppliersOf(config, [listener]).length > 0;
    return { verdict: unknown, doubt: hasSuppliers ? `the user's own rights cannot be read (${error.message})` : null };
  }
  const chain = stack.adopt(authenticators, (all) => all.close()).chain(listener);
  const request = {
    clientId,
    userName,
    password: password === null ? null : Buffer.from(password),
    peer,
    listener: listener.name,
    tenant,
  };
  if (password !== null || userName === null) {
    const login = await chain.authenticate(request);
    return { verdict: login.kind === "accepted" ? withSharedAccess(chain, request, login) : login, doubt: null };
  }
  const verdict = (await chain.assume?.(request)) ?? unknown;
  if (verdict.kind === "refused" && verdict.reasonCode === ReasonCode.serverUnavailable) {
    return { verdict, doubt: "the user's own rights cannot be looked up now" };
  }
  if (verdict.kind === "unknown" && checksLogin && chain.mayKnowUser?.(userName) === false) {
    const reasonCode = ReasonCode.badUserNameOrPassword;
    return { verdict: { kind: "refused", reasonCode, reason: "there is no such user" }, doubt: null };
  }
  const needsLogin = verdict.kind === "unknown" && chain.rulesFrom === "login";
  const doubt =
    "a token or an HTTP authenticator can supply rules that come first; pass the token or password with --password";
  return { verdict, doubt: needsLogin ? doubt : null };
}
