import { connect } from "node:net";

import type { Command } from "commander";

import { AkasaError, errorDetail, systemClock } from "../../../foundation/base/mod.ts";
import { sendHttpRequest } from "../../../foundation/async/mod.ts";
import {
  clientListeners,
  type Config,
  type ListenerAddress,
  parseListenerAddress,
} from "../../../foundation/config/mod.ts";
import { ExitCode } from "../exit-code.ts";
import { loadConfigFile } from "../load-config-file.ts";
import { findLocalBroker } from "../local-broker.ts";
import { checkWitness, findLocalWitness } from "../local-witness.ts";
import { CommandError } from "../report-error.ts";
import { safeText } from "../safe-text.ts";

const more = `
Requests /health if the configuration has an HTTP listener without TLS or proxy_mode. Otherwise it checks that the
first listener accepts and closes a connection. No credentials are required.
On a witness, it checks that the etcd member has a quorum, and must be able to read cluster.tls.

Exit code 0: the broker is healthy. 1: it is unhealthy, or did not respond within two seconds.
`;

const timeoutMilliseconds = 2000;

/** `akasa health` */
export function addHealth(program: Command): void {
  program
    .command("health")
    .description("Check the health of a local broker, for container health checks.")
    .option("-c, --config <file>", "the broker's configuration file (default: the file in use)")
    .addHelpText("after", more)
    .action(async ({ config: file }: { readonly config?: string }) => {
      const { config } = loadConfigFile(file ?? fileOfLocalBroker());
      if (config.cluster?.witness === true) await checkWitness(config.cluster);
      else {
        const problem = await healthProblem(config, timeoutMilliseconds);
        if (problem !== null) throw new CommandError(ExitCode.failure, problem);
      }
      process.stdout.write("ok\n");
    });
}

/** Returns undefined if no broker is found, or if the broker has no configuration file. */
function fileOfLocalBroker(): string | undefined {
  try {
    return findLocalBroker()?.key.configFile ?? findLocalWitness()?.file;
  } catch (error) {
    // A health check may run as another user, who cannot read the key file.
    if (error instanceof AkasaError) return undefined;
    throw error;
  }
}

/** Returns why the broker is unhealthy, or null if it is healthy. */
export async function healthProblem({ listeners }: Config, milliseconds: number): Promise<string | null> {
  const { http } = listeners;
  // A TLS listener may require a client certificate, and a proxied listener a PROXY header.
  const usesHttp = http !== null && http.proxy_mode === null && http.tls === null;
  const addr = usesHttp ? http.addr : (clientListeners(listeners)[0]?.settings.addr ?? "");
  const address = parseListenerAddress(addr);
  if (address === null) return `${addr}: invalid address`;
  const problem = await (usesHttp ? probeHttp(address, milliseconds) : probeSocket(address, milliseconds));
  return problem === null ? null : `${addr}: ${problem}`;
}

type Target = { readonly host: string; readonly port: number } | { readonly path: string };

/** The local address at which a listener is reachable. */
function targetOf(address: ListenerAddress): Target {
  if (address.kind === "unix") return { path: address.path };
  const { host, port } = address;
  return { host: host === "0.0.0.0" ? "127.0.0.1" : host === "::" ? "::1" : host, port };
}

function timeoutMessage(milliseconds: number): string {
  return `no response within ${milliseconds} ms`;
}

async function probeHttp(address: ListenerAddress, milliseconds: number): Promise<string | null> {
  const target = targetOf(address);
  const socket = "path" in target ? { socketPath: target.path } : { hostname: target.host, port: target.port };
  try {
    const { status: statusCode, body } = await sendHttpRequest({
      url: new URL("http://localhost/health"),
      connection: { ...socket, agent: false },
      timeout: { clock: systemClock, milliseconds },
      limit: { bytes: 65_536, excess: "truncate" },
    });
    return statusCode === 200 ? null : `${reasonIn(body)} (status ${statusCode})`;
  } catch (error) {
    return errorDetail(error);
  }
}

/** The `reason` of a response from /health. */
function reasonIn(body: Buffer): string {
  try {
    const { reason } = JSON.parse(body.toString()) as { readonly reason?: unknown };
    if (typeof reason === "string") return safeText(reason);
  } catch {
    // Another program may be using the port.
  }
  return "the broker is not ready";
}

/** Connects and half-closes. The kernel accepts connections for a hung broker, but only a live broker closes them. */
function probeSocket(address: ListenerAddress, milliseconds: number): Promise<string | null> {
  const { promise, resolve } = Promise.withResolvers<string | null>();
  const signal = AbortSignal.timeout(milliseconds);
  const socket = connect({ ...targetOf(address), allowHalfOpen: true, signal });
  socket.end().resume();
  socket.on("end", () => resolve(null));
  socket.on("error", (error: NodeJS.ErrnoException) => {
    // A reset also counts as closed.
    if (error.code === "ECONNRESET") resolve(null);
    else resolve(signal.aborted ? timeoutMessage(milliseconds) : error.message);
  });
  return promise;
}
