// The checks "configuration converges" and "access stays closed". Users and access rules change during each fault, and
// afterwards clients try them on every node.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import type { IClientOptions, Packet } from "mqtt";
import { hashPassword, insertUser, removeUser } from "../../../../src/security/authentication/mod.ts";
import { systemClock } from "../../../../src/foundation/base/mod.ts";
import { ReasonCode } from "../../../../src/foundation/protocol/mod.ts";
import { requestChange } from "../../../../src/server/cluster/mod.ts";
import type { Changes } from "./changes.ts";
import { cleanSession, type Endpoint, Visit } from "./clients.ts";
import { type Deployment, firstUser, secretTopic } from "./deployment.ts";

const entry = hashPassword(Buffer.from(firstUser.password), { kind: "digest", digest: "sha256" });

/** Longer than a node waits for the other nodes to apply a change. */
const requestMilliseconds = 15_000;

const rejectedLogins: readonly number[] = [ReasonCode.notAuthorized, ReasonCode.badUserNameOrPassword];

/** Changes users as `akasa insert-password` and `akasa remove-password` do, and access rules through the API. */
export class ConfigurationCheck {
  readonly #deployment: Deployment;
  readonly #endpoints: readonly Endpoint[];
  readonly #changes: Changes;
  #users: readonly string[] = [];
  #removedUsers: readonly string[] = [];
  /** The topics of all committed `deny` rules. */
  readonly #denied = [secretTopic];
  /** The topics that all nodes have denied once, and that no node may ever allow again. */
  #enforced: readonly string[] = [secretTopic];
  #clients = 0;

  constructor(deployment: Deployment, endpoints: readonly Endpoint[], changes: Changes) {
    this.#deployment = deployment;
    this.#endpoints = endpoints;
    this.#changes = changes;
  }

  /** Replaces the user of the previous round with a new user, through a node other than the faulty one. */
  async change(round: number, faulty: number): Promise<void> {
    const userName = `user-${round}`;
    const edit = (copy: string): void => {
      for (const old of this.#users) removeUser(copy, old);
      insertUser(copy, { userName, entry, mode: "change" });
    };
    const files = this.#deployment.passwordFiles.filter((_, machine) => machine !== faulty);
    let attempts = 0;
    const attempt = async (): Promise<true | null> => {
      const path = files[(round + attempts++) % files.length] as string;
      return (await requestChange(path, { edit, removes: null, clock: systemClock }))?.ok === true || null;
    };
    await this.#changes.attempts(attempt, () => "a change of users is committed");
    [this.#removedUsers, this.#users] = [this.#users, [userName]];
  }

  /** Adds a rule through a node, as `akasa access add` does. Returns true if the node has confirmed the commit. */
  async deny(topic: string, machine: number): Promise<boolean> {
    const url = `http://${this.#deployment.apis[machine]}/api/v1/access`;
    const authorization = `Bearer ${this.#deployment.apiKey}`;
    const signal = AbortSignal.timeout(requestMilliseconds);
    try {
      const current = await fetch(url, { headers: { authorization }, signal });
      const body = `${await current.text()}deny publish,subscribe ${topic}\n`;
      const headers = { authorization, "if-match": current.headers.get("etag") ?? "", "content-type": "text/plain" };
      if (!current.ok || !(await fetch(url, { method: "PUT", headers, body, signal })).ok) return false;
    } catch {
      // The node is down, or hangs.
      return false;
    }
    this.#denied.push(topic);
    return true;
  }

  /** Throws if a node allows a topic that was denied before this round. Returns false if the node is unavailable. */
  async staysClosed(machine: number): Promise<boolean> {
    const allowed = await this.#allowedOf(machine, this.#enforced);
    assert.ok(allowed === null || allowed.length === 0, `node ${machine} allows denied topics: ${allowed?.join(", ")}`);
    return allowed !== null;
  }

  /** Call after the cluster has recovered. Waits until every node has and enforces all committed changes. */
  async converges(): Promise<void> {
    const denied = [...this.#denied];
    for (const machine of this.#endpoints.keys()) {
      let difference: string | null = null;
      const hasConverged = async (): Promise<true | null> => {
        difference = (await this.staysClosed(machine)) ? await this.#differenceOf(machine, denied) : "is unavailable";
        return difference === null || null;
      };
      await this.#changes.attempts(hasConverged, () => `the configuration converges (node ${machine} ${difference})`);
    }
    this.#enforced = denied;
  }

  async #differenceOf(machine: number, denied: readonly string[]): Promise<string | null> {
    const users = [firstUser.username, ...this.#users];
    const listed = readFileSync(this.#deployment.passwordFiles[machine] as string, "utf8").match(/^[^:\n]+/gm);
    if (listed?.toSorted().join() !== users.join()) return `has the users ${listed?.join()}`;
    for (const username of [...users, ...this.#removedUsers]) {
      const [connack] = await this.#exchange(machine, { ...firstUser, username }, 1, () => {});
      const code = connack?.cmd === "connack" ? connack.reasonCode : undefined;
      const isRight = users.includes(username) ? code === 0 : rejectedLogins.includes(code ?? 0);
      if (!isRight) return `responds to ${username} with ${code}`;
    }
    const allowed = (await this.#allowedOf(machine, [...denied, "public"]))?.join(", ");
    return allowed === "subscribe public, publish public" ? null : `allows: ${allowed}`;
  }

  /** Subscribes to all topics, and publishes to the first and the last two. Returns null if the node is unavailable. */
  async #allowedOf(machine: number, topics: readonly string[]): Promise<string[] | null> {
    const published = [...new Set([...topics.slice(0, 1), ...topics.slice(-2)])];
    const count = 2 + published.length;
    const responses = await this.#exchange(machine, {}, count, ({ client }) => {
      client.subscribe([...topics], { qos: 0, nl: true }, () => {});
      for (const topic of published) client.publish(topic, "", { qos: 1 }, () => {});
    });
    const granted = responses.flatMap((packet) => (packet.cmd === "suback" ? (packet.granted as number[]) : []));
    const accepted = responses.flatMap((packet) => (packet.cmd === "puback" ? [packet.reasonCode ?? 0] : []));
    const allowed = [
      ...granted.flatMap((code, index) => (code < 0x80 ? [`subscribe ${topics[index]}`] : [])),
      ...accepted.flatMap((code, index) => (code < 0x80 ? [`publish ${published[index]}`] : [])),
    ];
    return allowed.length === 0 && responses.length < count ? null : allowed;
  }

  /** Connects, sends requests, and returns `count` acknowledgements, or fewer if the connection ends. */
  async #exchange(machine: number, login: IClientOptions, count: number, send: (visit: Visit) => void) {
    const options = { ...cleanSession, ...login, clientId: `access-${this.#clients++}` };
    const visit = new Visit(this.#endpoints[machine] as Endpoint, options, this.#changes);
    const responses: Packet[] = [];
    visit.client.once("connect", () => send(visit));
    visit.client.on("packetreceive", (packet) => {
      if (packet.cmd.endsWith("ack")) responses.push(packet);
      this.#changes.tell();
    });
    await this.#changes.until(
      () => responses.length >= count || visit.state === "closed",
      () => `node ${machine} responds to ${options.clientId}`,
    );
    visit.client.end(true);
    return responses;
  }
}
