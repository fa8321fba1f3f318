// Replaces the cluster CA and all node keys while the cluster runs. A removed node has the CA's key, so revoking its
// certificate would not end its access. Invariant: every machine trusts the certificate that every other presents.
import { createPrivateKey, createPublicKey, privateDecrypt, publicEncrypt, sign, verify } from "node:crypto";
import { errorDetail, updateShared } from "../../../foundation/base/mod.ts";
import { createClusterAuthority, readAuthority } from "../../../network/ca/mod.ts";
import type { KeyProgress } from "../../shard/mod.ts";
import { EtcdUnavailable } from "../etcd/etcd-client.ts";
import { keyRoundKey, transact } from "../etcd/etcd-keys.ts";
import type { ManagedEtcd } from "../etcd/managed-etcd.ts";
import type { MemberOptions } from "../etcd/member-startup.ts";
import { textKey } from "../etcd/text-key.ts";
import { addressOf } from "../node/cluster-connection.ts";
import { type ClusterState, readClusterState } from "../node/membership.ts";
import { namesOf } from "../node/node-list.ts";
import { certificatesIn, checkHandshake, type NodeTls } from "../peer/node-tls.ts";
import { KeyFiles, type PendingKeys } from "./key-files.ts";
import { type KeyRound, KeyStep, type MachineKeys, newKeyRound, progressOf, type Signed } from "./key-round.ts";

/** Options of a {@link KeyReplacement}. */
export interface KeyReplacementOptions extends MemberOptions {
  /** The certificates in use. A replacement changes this object. */
  readonly tls: NodeTls;
  readonly etcd: Pick<ManagedEtcd, "useTls">;
}

const oaepHash = "sha256";
const der = { type: "pkcs8", format: "der" } as const;

/** This machine's part in the replacements of the cluster's keys. */
export class KeyReplacement {
  /** Null unless a replacement was pending at the latest read. */
  progress: KeyProgress | null = null;
  readonly #options: KeyReplacementOptions;
  readonly #files: KeyFiles;
  #lastFailure = "";

  constructor(options: KeyReplacementOptions) {
    this.#options = options;
    this.#files = new KeyFiles(options.config);
  }

  /** Starts a replacement. @throws EtcdUnavailable, EtcdError */
  async begin(): Promise<void> {
    await transact(this.#options.client, [newKeyRound()]);
    await this.refresh();
  }

  /** Updates {@link progress}, and returns the pending round. @throws EtcdUnavailable, EtcdError */
  async refresh(): Promise<{ readonly round: KeyRound; readonly state: ClusterState } | null> {
    const { client } = this.#options;
    const round = JSON.parse((await textKey(client, keyRoundKey).read()).text ?? "null") as KeyRound | null;
    // Read second, so that a machine whose removal has started the round is not in the list.
    const state = round && (await readClusterState(client));
    this.progress = round && state && progressOf(round, machinesOf(state));
    return round && state && { round, state };
  }

  /** Takes this machine's next step, if it is due. Never rejects. */
  async advance(): Promise<void> {
    try {
      const pending = await this.refresh();
      if (pending === null) this.#files.deletePendingKeys();
      else await this.#advance(pending.round, pending.state);
    } catch (error) {
      const reason = errorDetail(error);
      if (this.progress === null || error instanceof EtcdUnavailable || reason === this.#lastFailure) return;
      this.#lastFailure = reason;
      this.#options.logger.warn("cluster key replacement is delayed; retrying", { reason });
    }
  }

  async #advance(round: KeyRound, state: ClusterState): Promise<void> {
    const { name } = this.#options;
    const progress = progressOf(round, machinesOf(state));
    if (progress === null) return this.#update(round, () => null);
    const { step, waitsFor } = progress;
    // One machine at a time, because a change of the trusted CAs restarts the etcd member.
    const isDue = step === KeyStep.request || step === KeyStep.present ? waitsFor.includes(name) : waitsFor[0] === name;
    // A removed node needs etcd until it has handed over its clients.
    const isLeaving = [...state.nodes.keys()].some((node) => state.list[node]?.hasLeft);
    if (!isDue || isLeaving) return undefined;
    const keys = await this.#files.pendingKeys(round.id);
    if (step === KeyStep.request) return this.#report(round, this.#requestOf(keys));
    if (step === KeyStep.issue && round.authority === undefined) return this.#issue(round, machinesOf(state));
    const own = round.machines[name];
    // This machine has joined during the round.
    if (own?.certificate === undefined || own.publicKey !== publicKeyOf(keys.key)) return this.begin();
    await this.#install(this.#verified(round, round.authority), { ...own, step }, keys);
    return this.#report(round, { ...own, step });
  }

  #requestOf({ round, key, transportKey }: PendingKeys): MachineKeys {
    const request = { step: KeyStep.request, publicKey: publicKeyOf(key) };
    return transportKey === null ? request : { ...request, transport: this.#signed(round, publicKeyOf(transportKey)) };
  }

  /** The new CA exists only in the committed round, so this node may fail at any point. */
  async #issue(round: KeyRound, names: readonly string[]): Promise<void> {
    const requests = Object.entries(round.machines).filter(([name]) => names.includes(name));
    const transportKeys = requests.map(([, { transport }]) => transport && this.#verified(round, transport));
    const created = await createClusterAuthority({
      machines: requests.map(([name, { publicKey }]) => ({ host: addressOf(name).host, publicKey })),
      now: this.#options.clock.wallTime(),
    });
    const secret = createPrivateKey(created.key).export(der);
    const machines = requests.map(([name, { publicKey }], index): [string, MachineKeys] => {
      const issued = { step: KeyStep.issue, publicKey, certificate: created.issued[index] as string };
      const key = transportKeys[index];
      if (key === undefined) return [name, issued];
      return [name, { ...issued, wrappedKey: publicEncrypt({ key, oaepHash }, secret).toString("base64") }];
    });
    const authority = this.#signed(round.id, created.certificate);
    const next = { id: round.id, authority, machines: Object.fromEntries(machines) };
    await this.#update(round, (latest) => (latest.authority === undefined ? next : latest));
  }

  /** Puts the keys of a step into use. Can be repeated. */
  async #install(authority: string, own: MachineKeys, { key, transportKey }: PendingKeys): Promise<void> {
    const { tls, name, etcd, logger } = this.#options;
    const { step, certificate: cert = "", wrappedKey = "" } = own;
    // Also fails while this machine's clock is too far behind for the new certificates.
    await checkHandshake({ ca: authority, cert, key }, addressOf(name).host);
    const caKey = transportKey === null ? {} : { caKey: unwrap(wrappedKey, transportKey) };
    const others = certificatesIn(tls.ca)
      .map(String)
      .filter((each) => each !== authority)
      .join("");
    const next =
      step === KeyStep.trust
        ? { ...tls, ca: others + authority }
        : { cert, key, ca: step === KeyStep.present ? authority + others : authority };
    if (next.ca !== tls.ca) {
      this.#files.install(step === KeyStep.trust ? next : { ...next, ...caKey });
      Object.assign(tls, next);
    }
    await etcd.useTls(tls);
    if (step === KeyStep.revoke) logger.info("cluster keys replaced");
  }

  #signed(round: string, text: string): Signed {
    const { key } = readAuthority(this.#files.folder);
    return { text, signature: sign("sha256", signedBytes(round, text), key).toString("base64") };
  }

  #verified({ id }: KeyRound, { text, signature }: Signed = { text: "", signature: "" }): string {
    // After the last step, the CA that has signed its successor is no longer trusted.
    const isValid = certificatesIn(this.#options.tls.ca).some(
      (ca) =>
        String(ca) === text || verify("sha256", signedBytes(id, text), ca.publicKey, Buffer.from(signature, "base64")),
    );
    if (!isValid) throw new Error("etcd has a key that no node has signed; run akasa cluster replace-keys");
    return text;
  }

  #report(round: KeyRound, own: MachineKeys): Promise<void> {
    const { name } = this.#options;
    return this.#update(round, (latest) =>
      (latest.machines[name]?.step ?? 0) < own.step
        ? { ...latest, machines: { ...latest.machines, [name]: own } }
        : latest,
    );
  }

  /** Changes a round, unless another round has replaced it. */
  #update({ id }: KeyRound, change: (latest: KeyRound) => KeyRound | null): Promise<void> {
    const shared = textKey(this.#options.client, keyRoundKey);
    return updateShared<KeyRound | null>(shared, null, (latest) => (latest?.id === id ? change(latest) : latest));
  }
}

/** Includes the machines that have joined but have not started yet, whose certificates are from the old CA. */
function machinesOf({ list, witness, admittedWitness }: ClusterState): string[] {
  const third = witness?.name ?? admittedWitness;
  return [...namesOf(list), ...(third === undefined ? [] : [third])];
}

function publicKeyOf(privateKey: string): string {
  return createPublicKey(privateKey).export({ type: "spki", format: "pem" });
}

function unwrap(wrappedKey: string, transportKey: string): string {
  const key = privateDecrypt({ key: transportKey, oaepHash }, Buffer.from(wrappedKey, "base64"));
  return createPrivateKey({ key, ...der }).export({ type: "pkcs8", format: "pem" });
}

function signedBytes(round: string, text: string): Buffer {
  return Buffer.from(JSON.stringify([keyRoundKey, round, text]));
}
