// The member's side of `akasa cluster join`. It has a port of its own, because all other cluster ports demand a node
// certificate in the handshake, and the HTTP listener may be absent or have a certificate from any CA.

import { once } from "node:events";
import type { IncomingMessage, ServerResponse } from "node:http";
import { createServer } from "node:https";
import type { Socket } from "node:net";
import { join, resolve, sep } from "node:path";
import { json } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import type { SecureContextOptions } from "node:tls";
import { createGzip } from "node:zlib";
import {
  AkasaError,
  assert,
  cannotListen,
  type Clock,
  errorDetail,
  type Logger,
  randomToken,
  readPemFile,
} from "../../../foundation/base/mod.ts";
import {
  clusterCaFolderOf,
  clusterTlsOf,
  configValuesOf,
  loadConfig,
  nodeName,
} from "../../../foundation/config/mod.ts";
import { issueNodeCertificate, localServerOf, readAuthority } from "../../../network/ca/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import type { ConfigControl } from "../config-control.ts";
import { hasEtcdMember, type JoinPlan, planJoin } from "./join-plan.ts";
import { isJoinRequest, joinAddressOf, type JoinOffer, type JoinRequest, joinSteps } from "./join-protocol.ts";
import { JoinTokens } from "./join-tokens.ts";

/** Dependencies of {@link serveJoins}. */
export interface JoinServerOptions {
  readonly broker: Pick<Broker, "cluster" | "clusterFiles" | "changeCluster">;
  readonly control: Pick<ConfigControl, "current" | "file">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Limits for callers that have not shown a valid token yet. */
const limits = { connections: 32, bodyBytes: 4096, milliseconds: 30_000 } as const;

/**
 * Accepts joins until the result is disposed.
 * @throws AkasaError if the port cannot be bound
 */
export async function serveJoins(options: JoinServerOptions): Promise<Disposable> {
  const { broker, control, logger } = options;
  const { tls = null, bind_address: bound = null } = control.current.cluster ?? {};
  assert(broker.cluster !== null && tls !== null, "only a node with the cluster CA accepts joins");
  const { host, port } = joinAddressOf(broker.cluster.node);
  const identity = (): SecureContextOptions => ({
    cert: readPemFile(tls.cert_file),
    key: readPemFile(tls.key_file),
    minVersion: "TLSv1.3",
  });
  const timeouts = { handshakeTimeout: limits.milliseconds, requestTimeout: limits.milliseconds };
  const server = createServer({ ...identity(), ...timeouts }, (request, response) => {
    response.setHeader("connection", "close");
    respond(request, response, options).catch((error: unknown) => {
      const [address, reason] = [response.socket?.remoteAddress ?? "", errorDetail(error)];
      // Any host can cause a refusal, and the caller gets the reason.
      logger[response.headersSent ? "warn" : "debug"]("join request failed", { address, reason });
      if (response.headersSent) response.destroy();
      else response.writeHead(error instanceof AkasaError && error.code === "usage" ? 400 : 503).end(reason);
    });
  });
  // A key replacement changes the files.
  server.prependListener("connection", () => {
    try {
      server.setSecureContext(identity());
    } catch {
      // The previous certificate stays in use, and the node logs the problem of its files.
    }
  });
  server.maxConnections = limits.connections;
  // Each pipelined request would read from etcd.
  server.maxRequestsPerSocket = 1;
  // The server does not track sockets during the TLS handshake.
  const sockets = new Set<Socket>();
  server.on("connection", (socket: Socket) => sockets.add(socket.on("close", () => sockets.delete(socket))));
  await once(server.listen({ host: bound ?? host, port }), "listening").catch((cause: NodeJS.ErrnoException) => {
    throw cannotListen(cause.code ?? cause.message, `${host}:${port} (join port)`, { key: "cluster.node", cause });
  });
  server.on("error", ({ message: reason }) => logger.warn("join connection failed", { reason }));
  return {
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

async function respond(message: IncomingMessage, response: ServerResponse, options: JoinServerOptions): Promise<void> {
  const { broker, clock, logger } = options;
  const step = joinSteps.find((name) => message.method === "POST" && message.url === `/v1/${name}`);
  const isSmall = Number(message.headers["content-length"]) <= limits.bodyBytes;
  const body: unknown = step !== undefined && isSmall ? await json(message).catch(() => null) : null;
  if (step === undefined || !isJoinRequest(body)) throw new AkasaError("usage", "expected akasa cluster join");
  if (step === "files" && body.isWitness) throw new AkasaError("usage", "a witness receives no files");
  const request = { ...body, node: nodeName(body.node), replaces: body.replaces && nodeName(body.replaces) };
  const { member, plan } = await admit(request, options);
  logger.info("join request accepted", { step, other: request.node, address: response.socket?.remoteAddress ?? "" });
  const { data_dir: directory, cluster } = options.control.current;
  switch (step) {
    case "certificate": {
      const subject = { host: joinAddressOf(request.node).host, publicKey: request.publicKey, now: clock.wallTime() };
      const certificate = await issueNodeCertificate({ ...subject, folder: clusterCaFolderOf(directory) });
      const serverNames = localServerOf(directory).names;
      const authorities = readPemFile(clusterTlsOf(directory).ca_file);
      const runsEtcd =
        cluster?.etcd.length === 0 && hasEtcdMember(broker.cluster?.nodes ?? [], request, cluster.storage_nodes);
      return void response.end(
        JSON.stringify({
          certificate,
          authorities,
          runsEtcd,
          member,
          nodes: plan.nodes,
          serverNames,
        } satisfies JoinOffer),
      );
    }
    case "files":
      return sendFiles(response, options);
    case "membership":
      for (const change of plan.changes) await broker.changeCluster(change);
      // A machine that is replaced at its old address is not removed, but must lose its access too.
      if (plan.changes.length === 0) await broker.clusterFiles?.keys?.begin();
      return void response.end(JSON.stringify(plan.changes));
  }
}

/** Uses the token, unless the join is not possible. @throws AkasaError `usage`, `broker_unreachable` */
async function admit(
  request: JoinRequest,
  { broker: { cluster, clusterFiles = null }, control, clock }: JoinServerOptions,
): Promise<{ readonly member: string; readonly plan: JoinPlan }> {
  assert(cluster !== null && clusterFiles !== null, "a node stays a node");
  const check = (): void => {
    if (cluster.nodes.length === 0) throw new AkasaError("broker_unreachable", "the member is starting; try again");
    planJoin(cluster, request);
  };
  const { key } = readAuthority(clusterCaFolderOf(control.current.data_dir));
  await new JoinTokens(clusterFiles.sharedText, key, clock).use(request, check).catch((cause: unknown) => {
    if (cause instanceof AkasaError) throw cause;
    throw new AkasaError("broker_unreachable", "the member has no quorum; see akasa cluster status", { cause });
  });
  return { member: cluster.node, plan: planJoin(cluster, request) };
}

/** Sends the configuration and the files of this node, without the node's own certificates and their keys. */
async function sendFiles(response: ServerResponse, { control }: JoinServerOptions): Promise<void> {
  const { backupEnd, BackupFiles } = await import("../../../storage/archive/mod.ts");
  const given = { file: control.file ?? undefined, env: process.env, hasStartDefaults: true };
  const source = { config: loadConfig(given).config, file: control.file, values: configValuesOf(given) };
  const files = new BackupFiles(source, { hasStore: false, clusterBans: "", omissions: [] });
  const { data_dir: directory, cluster } = control.current;
  const own = [cluster?.tls?.cert_file ?? "", cluster?.tls?.key_file ?? "", ...localServerOf(directory).files];
  // The cluster replicates the state of ACME.
  const isOmitted = (path: string): boolean =>
    own.some((file) => resolve(file) === path) || path.startsWith(resolve(directory, "acme") + sep);
  const lines = async function* (): AsyncGenerator<string> {
    yield* files.lines(join(clusterCaFolderOf(directory), `.copy-${randomToken()}`), isOmitted);
    yield `${backupEnd}\n`;
  };
  await pipeline(lines, createGzip(), response.writeHead(200));
}
