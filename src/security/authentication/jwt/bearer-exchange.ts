import { ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { AuthenticationExchange, ExchangeStep, Verdict } from "../authenticator.ts";

/** The SASL mechanism for bearer tokens (RFC 7628). */
export const bearerMethod = "OAUTHBEARER";

/** Maximum message size: the same as for a token in the password field. */
const messageBytesMax = 65_535;

const separator = "\u0001";

/** An OAUTHBEARER exchange: the client sends one message, `n,a=user,^Aauth=Bearer TOKEN^A^A`, and gets the verdict. */
export class BearerExchange implements AuthenticationExchange {
  readonly #verify: (token: string) => Verdict | Promise<Verdict>;
  #challengeSent = false;

  constructor(verify: (token: string) => Verdict | Promise<Verdict>) {
    this.#verify = verify;
  }

  take(data: Uint8Array | null): ExchangeStep | Promise<ExchangeStep> {
    if (data === null && !this.#challengeSent) {
      // The client must send first, and CONNECT had no data: send an empty challenge.
      this.#challengeSent = true;
      return { kind: "continue", data: Buffer.alloc(0) };
    }
    const message = readBearer(data ?? new Uint8Array());
    if (message === null) return finished({ kind: "unknown" }, null);
    const verdict = this.#verify(message.token);
    if (!(verdict instanceof Promise)) return finished(verdict, message.identity);
    return verdict.then((resolved) => finished(resolved, message.identity));
  }
}

interface BearerMessage {
  /** The authorization identity; null if the client sent none. */
  readonly identity: string | null;
  readonly token: string;
}

/** Parses the client's message. Returns null if it is malformed. */
export function readBearer(data: Uint8Array): BearerMessage | null {
  if (data.length > messageBytesMax) return null;
  const [header = "", ...pairs] = Buffer.from(data).toString("utf8").split(separator);
  const identity = /^[ny],(?:a=((?:[^,=]|=2C|=3D)+))?,$/.exec(header);
  // The message ends in two separators: the last two pieces are empty.
  if (identity === null || pairs.length < 3 || pairs.at(-1) !== "" || pairs.at(-2) !== "") return null;
  const tokens = pairs.flatMap((pair) => /^auth=bearer +([\w.~+/=-]+)$/i.exec(pair)?.[1] ?? []);
  const [token] = tokens;
  if (token === undefined || tokens.length > 1) return null;
  const name = identity[1];
  return { identity: name === undefined ? null : name.replaceAll("=2C", ",").replaceAll("=3D", "="), token };
}

function finished(verdict: Verdict, identity: string | null): ExchangeStep {
  const refused = (reason: string): ExchangeStep => {
    const refusal = { kind: "refused", reasonCode: ReasonCode.badUserNameOrPassword, reason } as const;
    return { kind: "finished", verdict: refusal, data: null };
  };
  if (verdict.kind === "unknown") return refused("OAUTHBEARER: no token from a known issuer");
  if (verdict.kind === "accepted" && identity !== null && identity !== verdict.userName) {
    return refused("OAUTHBEARER: the authorization identity is not the name in the token");
  }
  return { kind: "finished", verdict, data: null };
}
