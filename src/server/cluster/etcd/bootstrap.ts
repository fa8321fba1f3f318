// Decides whether a node without etcd data joins an existing cluster, bootstraps a new one, or waits.
import { once } from "node:events";
import type { RequestListener } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { Socket } from "node:net";
import {
  cannotListen,
  type Clock,
  errorDetail,
  type Logger,
  systemCode,
  nodeHttp,
} from "../../../foundation/base/mod.ts";
import { sendHttpRequest } from "../../../foundation/async/mod.ts";
import { type EtcdMember, hasRun, majorityOf, peerUrlOf } from "./etcd-members.ts";
import { followRenewals, type NodeTls } from "../peer/node-tls.ts";
import { timeouts } from "../../../mqtt/mesh/mod.ts";

/** The result of probing another node's etcd peer URL. */
export type ProbeResult =
  /** An etcd member, with its member list. etcd serves this list even without a quorum. */
  | { readonly kind: "member"; readonly members: readonly EtcdMember[] }
  /** An empty node that would bootstrap a cluster with the members at these peer URLs. */
  | { readonly kind: "empty"; readonly founders: readonly string[] }
  /** `isUntrusted`: the peer has responded with a certificate from an unknown CA. */
  | { readonly kind: "silent"; readonly reason: string; readonly isUntrusted?: true };

/** The next step for a node that has no etcd member yet. */
export type BootstrapStep =
  /** A cluster exists: join it. */
  | { readonly kind: "join"; readonly members: readonly EtcdMember[] }
  /** No cluster exists: bootstrap one with the members at these peer URLs. */
  | { readonly kind: "found"; readonly founders: readonly string[] }
  | { readonly kind: "wait" };

/** The path at which etcd serves its member list to peers. */
const membersPath = "/members";

/** Not 200, so that an etcd member treats the empty node as unreachable. */
const emptyStatus = 503;

/**
 * Chooses the next step from the probe results. A member that lost its data must never restart under its old identity:
 * its vote could elect a leader that lacks acknowledged writes. Unreachable peers are therefore no reason to bootstrap.
 * The other initial members must confirm that they are empty too: a silent node may have the only copy of the data.
 * @param own peer URL of this node's member
 * @param founders peer URLs of the initial members in this node's configuration; empty if this node has data
 * @param needed the initial members that must be empty; see `cluster.bootstrap`
 */
export function bootstrapStep(
  own: string,
  founders: readonly string[],
  answers: readonly ProbeResult[],
  needed: "all" | "majority" = "all",
): BootstrapStep {
  const lists = answers.flatMap((answer) => (answer.kind === "member" ? [answer.members] : []));
  const members = lists.find((list) => list.some(hasRun));
  if (members !== undefined) return { kind: "join", members };
  if (!founders.includes(own)) return { kind: "wait" };
  const isSame = (others: readonly string[]): boolean => others.toSorted().join() === founders.toSorted().join();
  // Another initial member has already seen enough empty nodes and bootstrapped.
  if (lists.some((list) => isSame(list.map(peerUrlOf)))) return { kind: "found", founders };
  const empty = answers.filter((answer) => answer.kind === "empty" && isSame(answer.founders)).length;
  const emptyMin = needed === "all" ? founders.length : majorityOf(founders.length);
  return empty + 1 >= emptyMin ? { kind: "found", founders } : { kind: "wait" };
}

/** What a request to an etcd peer URL needs. */
export interface ProbeOptions {
  readonly tls: NodeTls | null;
  readonly clock: Clock;
}

/** Reads JSON from an etcd peer URL, which responds even without a quorum. */
export async function readPeer(url: URL, { tls, clock }: ProbeOptions): Promise<{ status: number; body: unknown }> {
  const timeout = { clock, milliseconds: timeouts.response };
  const { status, body } = await sendHttpRequest({ url, connection: { ...tls, agent: false }, timeout });
  return { status, body: JSON.parse(body.toString()) };
}

/** Probes an etcd peer URL. An unreachable peer yields the result `silent`. */
export async function probePeer(url: string, options: ProbeOptions): Promise<ProbeResult> {
  try {
    const { status, body } = await readPeer(new URL(membersPath, url), options);
    return answerOf(status, body);
  } catch (error) {
    const isUntrusted = /^UNABLE_TO_VERIFY|^SELF_SIGNED/.test(systemCode(error) ?? "");
    return { kind: "silent", reason: errorDetail(error), ...(isUntrusted && { isUntrusted }) };
  }
}

function answerOf(status: number | undefined, body: unknown): ProbeResult {
  if (status === 200 && Array.isArray(body)) return { kind: "member", members: body as readonly EtcdMember[] };
  if (status === emptyStatus && Array.isArray(body)) return { kind: "empty", founders: body.map(String) };
  throw new Error("the port is used by another program");
}

/** Options of {@link serveEmptyStatus}. */
export interface EmptyOptions {
  readonly host: string;
  readonly port: number;
  readonly founders: readonly string[];
  readonly tls: NodeTls | null;
  readonly logger: Logger;
  /** The minor versions of etcd that this node has; see `programForFounder`. Default: not reported. */
  readonly installed?: readonly number[];
  /** Called with the peer URL of an etcd member that contacts this address because it expects another member here. */
  readonly onCalled: (peer: string) => void;
}

/**
 * Listens on this node's etcd peer port and responds to probes with "empty", until disposed.
 * @throws AkasaError if the address cannot be bound
 */
export async function serveEmptyStatus({
  host,
  port,
  founders,
  tls,
  logger,
  installed,
  onCalled,
}: EmptyOptions): Promise<AsyncDisposable> {
  const answer: RequestListener = ({ headers, url }, response) => {
    const [peer = ""] = String(headers["x-peerurls"] ?? "").split(",");
    if (URL.parse(peer)?.protocol === (tls === null ? "http:" : "https:")) onCalled(peer);
    response.writeHead(emptyStatus).end(JSON.stringify(url === "/version" ? { installed } : founders));
  };
  const server =
    tls === null
      ? nodeHttp().createServer(answer)
      : createHttpsServer({ ...tls, requestCert: true, rejectUnauthorized: true }, answer);
  followRenewals(server, tls);
  // The server does not track sockets during the TLS handshake, and an etcd member would keep its socket open.
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
  });
  let hasWarned = false;
  server.on("tlsClientError", ({ message: reason }: Error) => {
    if (!hasWarned && server.listening) logger.warn("peer connection failed", { reason });
    hasWarned = true;
  });
  await once(server.listen({ host, port }), "listening").catch((error: NodeJS.ErrnoException) => {
    throw cannotListen(error.code ?? error.message, `${host}:${port}`, { key: "cluster.nodes", cause: error });
  });
  return {
    async [Symbol.asyncDispose](): Promise<void> {
      const closed = once(server.close(), "close");
      for (const socket of sockets) socket.destroy();
      await closed;
    },
  };
}
