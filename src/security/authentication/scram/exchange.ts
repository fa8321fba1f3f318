import { randomBytes } from "node:crypto";

import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { AuthenticationExchange, ExchangeStep } from "../authenticator.ts";
import type { Credential } from "../credential.ts";
import type { ScramCandidate } from "./credentials.ts";
import { provesPassword, serverSignature } from "./keys.ts";
import { digestOf } from "./mechanism.ts";
import { type ClientFirst, type Malformed, readClientFinal, readClientFirst, textOf } from "./messages.ts";

/** A user, and the fields that its identity gets in addition. */
type Candidate = ScramCandidate & { readonly identity?: { readonly credential: Credential } };

/** The state of an exchange. */
type State =
  | { readonly at: "start"; readonly asked: boolean }
  | {
      readonly at: "challenged";
      readonly first: ClientFirst;
      readonly nonce: string;
      readonly serverFirst: string;
      readonly candidate: Candidate;
    }
  | { readonly at: "over" };

/**
 * The server's side of SCRAM (RFC 5802, RFC 7677).
 *
 *     client                                server
 *     n,,n=user,r=CNONCE                ->
 *                                       <-  r=CNONCE SNONCE,s=SALT,i=ITERATIONS
 *     c=biws,r=CNONCE SNONCE,p=PROOF    ->
 *                                       <-  v=SIGNATURE
 *
 * For an unknown user, the whole exchange runs with a decoy and fails like a wrong password.
 */
export class ScramExchange implements AuthenticationExchange {
  readonly #candidateOf: (userName: string) => Candidate;
  readonly #newNonce: () => string;
  #state: State = { at: "start", asked: false };

  constructor(candidateOf: (userName: string) => Candidate, newNonce: () => string = randomNonce) {
    this.#candidateOf = candidateOf;
    this.#newNonce = newNonce;
  }

  take(data: Uint8Array | null): ExchangeStep {
    const state = this.#state;
    this.#state = { at: "over" };
    if (state.at === "over") return refused("unexpected message after the exchange");
    // The client must send first, and CONNECT had no data: send an empty challenge.
    if (data === null && state.at === "start" && !state.asked) {
      this.#state = { at: "start", asked: true };
      return { kind: "continue", data: Buffer.alloc(0) };
    }
    const text = textOf(data ?? Buffer.alloc(0));
    if (typeof text !== "string") return malformed(text);
    return state.at === "start" ? this.#handleClientFirst(text) : handleClientFinal(text, state);
  }

  #handleClientFirst(text: string): ExchangeStep {
    const first = readClientFirst(text);
    if ("wrong" in first) return malformed(first);
    const candidate = this.#candidateOf(first.userName);
    const { salt, iterations } = candidate.credential;
    const nonce = first.nonce + this.#newNonce();
    const serverFirst = `r=${nonce},s=${salt.toString("base64")},i=${iterations}`;
    this.#state = { at: "challenged", first, nonce, serverFirst, candidate };
    return { kind: "continue", data: Buffer.from(serverFirst) };
  }
}

function handleClientFinal(text: string, state: State & { at: "challenged" }): ExchangeStep {
  const final = readClientFinal(text);
  if ("wrong" in final) return malformed(final);
  const { first, nonce, serverFirst, candidate } = state;
  if (final.nonce !== nonce) return refused("the client does not repeat the nonce");
  if (final.header !== first.header) return refused("the client does not repeat its GS2 header");
  const { credential, real } = candidate;
  const digest = digestOf(credential.mechanism);
  const authMessage = `${first.bare},${serverFirst},${final.withoutProof}`;
  const proved = provesPassword(digest, credential, authMessage, final.proof);
  const signature = serverSignature(digest, credential, authMessage).toString("base64");
  if (!real) return refused("there is no such user");
  if (!proved) return refused("the password is wrong");
  const attributes = credential.tenant === undefined ? {} : { tenant: credential.tenant };
  const verdict = { kind: "accepted", userName: candidate.userName, ...attributes, ...candidate.identity } as const;
  return { kind: "finished", verdict, data: Buffer.from(`v=${signature}`) };
}

function malformed({ wrong }: Malformed): ExchangeStep {
  return refused(`SCRAM: ${wrong}`);
}

function refused(reason: string): ExchangeStep {
  const verdict = { kind: "refused", reasonCode: ReasonCode.badUserNameOrPassword, reason } as const;
  return { kind: "finished", verdict, data: null };
}

function randomNonce(): string {
  return randomBytes(18).toString("base64");
}
