// The shared state of a key replacement; docs/decisions/0029-cluster-keys.md describes the protocol.
import { randomToken } from "../../../foundation/base/mod.ts";
import type { KeyProgress } from "../../shard/mod.ts";
import { keyRoundKey, putOf } from "../etcd/etcd-keys.ts";

/** No machine begins a step before all machines have finished the previous step. */
export const KeyStep = {
  /** The machine publishes a new public key. */
  request: 1,
  /** One node creates the new CA and all certificates. */
  issue: 2,
  /** The machine trusts the new CA too. */
  trust: 3,
  /** The machine presents its new certificate. */
  present: 4,
  /** The machine trusts only the new CA. */
  revoke: 5,
} as const;

/** One machine's part of a round. Keys and certificates are PEM, and other bytes are base64. */
export interface MachineKeys {
  /** The latest {@link KeyStep} that the machine has finished. */
  readonly step: number;
  readonly publicKey: string;
  /** A node's RSA key for receiving the new CA's key. A witness has none. */
  readonly transport?: Signed;
  readonly certificate?: string;
  /** The new CA's key, encrypted with the transport key. */
  readonly wrappedKey?: string;
}

/** A text that a holder of a cluster CA's key has signed for one round. Write access to etcd cannot forge it. */
export interface Signed {
  readonly text: string;
  readonly signature: string;
}

/** One attempt to replace the keys. A new round can replace an unfinished round at any step. */
export interface KeyRound {
  readonly id: string;
  /** The certificate of the new CA. */
  readonly authority?: Signed;
  readonly machines: Readonly<Record<string, MachineKeys>>;
}

/** The transaction operation that starts a round. */
export function newKeyRound(): object {
  return putOf(keyRoundKey, { id: randomToken(), machines: {} } satisfies KeyRound);
}

/** The earliest step that some of these machines have not finished, or null if the round is complete. */
export function progressOf({ machines }: KeyRound, names: readonly string[]): KeyProgress | null {
  const stepOf = (name: string): number => machines[name]?.step ?? 0;
  const finished = Math.min(...names.map(stepOf));
  if (finished >= KeyStep.revoke) return null;
  return { step: finished + 1, waitsFor: names.filter((name) => stepOf(name) === finished) };
}
