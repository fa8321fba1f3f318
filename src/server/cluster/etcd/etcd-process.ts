import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import type { Clock, Logger } from "../../../foundation/base/mod.ts";
import { portOf } from "./etcd-members.ts";
import type { EtcdProgram } from "./etcd-programs.ts";
import { inheritedVariables, tunedVariables } from "./etcd-variables.ts";

/** How an etcd member starts. A member with data always uses the member list in that data. */
export type MemberStartMode =
  /** Bootstraps a cluster with these peers. Clusters with different tokens reject each other's members. */
  | { readonly kind: "new"; readonly peers: readonly string[]; readonly token: string }
  /** Joins a running cluster that has already added this member. */
  | { readonly kind: "existing"; readonly peers: readonly string[] }
  /** Restarts from existing data. `alone` also drops all other members (`--force-new-cluster`). */
  | { readonly kind: "again" | "alone" };

/** Settings of the local etcd member. */
export interface MemberSettings {
  readonly folder: string;
  /** Advertised URLs for clients and for peers. */
  readonly client: string;
  readonly peer: string;
  /** IP address to bind; etcd does not accept host names here. */
  readonly address: string;
  /** Paths of PEM files. Clients and peers must present a certificate too. */
  readonly tls: { readonly ca: string; readonly cert: string; readonly key: string } | null;
  readonly beginning: MemberStartMode;
  readonly program: EtcdProgram;
}

/**
 * Shell script that runs a program and kills it if descriptor 3 closes without a line of input, which happens when this
 * process dies for any reason. An orphaned etcd would keep its ports and data directory locked.
 */
const watchdogScript = '{ read -r _ <&3 || kill -KILL $$; } >/dev/null 2>&1 & exec "$0" 3<&-';

/** Time that a member gets to transfer leadership and exit. */
const stopMilliseconds = 2000;

/** Minimum interval between two warnings about the same problem. */
const warningIntervalMilliseconds = 60_000;

/** Number of distinct problems that are tracked for rate limiting. */
const problemsMax = 100;

/**
 * Matches etcd's warnings about rejected peers. Its other warnings are routine when a node is down or a disk is slow.
 */
const refusal = /^rejected connection|cluster ID mismatch|x509: /;

/** Errors that etcd logs during every bootstrap, upgrade or promotion, and then retries. */
const routine = /^failed to update storage version|^rejecting promote learner/;

/** A member that exits because it was removed from the cluster logs only a warning. */
const removal = /permanently removed/;

/** An etcd member that runs as a child process. */
export class EtcdProcess {
  /** Resolves with the exit reason when the process has exited. */
  readonly ended: Promise<string>;
  readonly #child: ChildProcess;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** When each problem was last logged. */
  readonly #warnedAt = new Map<string, number>();
  /** The latest output line that may explain an exit. */
  #exitReason = "";
  #isStopping = false;

  constructor(settings: MemberSettings, { clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
    const { path: program, minor } = settings.program;
    const env = { ...tunedVariables(minor, inheritedVariables("all")), ...variablesOf(settings) };
    // Use a separate process group so that Ctrl-C reaches only the node, which needs etcd until it has shut down.
    // Windows terminates child processes with their parent.
    const child =
      process.platform === "win32"
        ? spawn(program, { env, stdio: ["ignore", "ignore", "pipe"] })
        : spawn("/bin/sh", ["-c", watchdogScript, program], {
            env,
            stdio: ["ignore", "ignore", "pipe", "pipe"],
            detached: true,
          });
    this.#child = child;
    createInterface(child.stderr as Readable).on("line", (line) => this.#onOutput(line));
    const line = child.stdio[3] as Writable | undefined;
    line?.on("error", () => {
      // The watchdog shell has already exited.
    });
    child.on("exit", () => line?.end("\n"));
    this.ended = new Promise((resolve) => {
      child.on("error", ({ message }) => resolve(message));
      child.on("close", (code, signal) => resolve(signal ?? (this.#exitReason || `exit code ${code}`)));
    });
  }

  get pid(): number | null {
    return this.#child.pid ?? null;
  }

  /** Shuts etcd down cleanly. A leader transfers leadership first. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#child.kill("SIGTERM");
    const killTimer = this.#clock.after(stopMilliseconds, () => void this.#child.kill("SIGKILL"));
    await this.ended;
    killTimer.cancel();
  }

  /** Ends etcd without letting it run again, even if it is paused. */
  kill(): void {
    this.#child.kill("SIGKILL");
  }

  #onOutput(line: string): void {
    const { level, msg, error, "remote-addr": from } = readLine(line);
    const said = [msg, from, error].filter((part) => part !== undefined).join(": ");
    if (routine.test(said) || removal.test(this.#exitReason)) return this.#logger.debug("etcd output", { said });
    // The cause of an exit is followed by shutdown warnings or a stack trace, which must not replace it.
    const isFatal =
      ["error", "fatal", "panic"].includes(level) || /^(?:panic|fatal error):/.test(line) || removal.test(said);
    if (isFatal || (level === "other" && this.#exitReason === "")) this.#exitReason = said;
    const isProblem = level === "error" || refusal.test(said);
    const now = this.#clock.now();
    if (!isProblem || this.#isStopping || now - (this.#warnedAt.get(msg) ?? -Infinity) < warningIntervalMilliseconds) {
      return this.#logger.debug("etcd output", { said });
    }
    if (this.#warnedAt.size === problemsMax) this.#warnedAt.clear();
    this.#warnedAt.set(msg, now);
    this.#logger.warn("local etcd member reported a problem", { said });
  }
}

/** A line of etcd's log. */
interface EtcdLine {
  readonly level: string;
  readonly msg: string;
  readonly error?: string;
  readonly "remote-addr"?: string;
}

function readLine(line: string): EtcdLine {
  try {
    return { level: "other", msg: line, ...(JSON.parse(line) as Partial<EtcdLine>) };
  } catch {
    // etcd prints plain text before its logger is set up, and when it crashes.
    return { level: "other", msg: line };
  }
}

/** Configures etcd through variables rather than flags, because an unknown variable causes only a warning. */
function variablesOf({ folder, client, peer, address, tls, beginning }: MemberSettings): Record<string, string> {
  const listening = (url: string): string => {
    return `${new URL(url).protocol}//${address.includes(":") ? `[${address}]` : address}:${portOf(url)}`;
  };
  const nameOf = (url: string): string => new URL(url).host;
  const variables: Record<string, string> = {
    ETCD_NAME: nameOf(peer),
    ETCD_DATA_DIR: folder,
    ETCD_LOGGER: "zap",
    ETCD_LOG_OUTPUTS: "stderr",
    ETCD_LISTEN_CLIENT_URLS: listening(client),
    ETCD_ADVERTISE_CLIENT_URLS: client,
    ETCD_LISTEN_PEER_URLS: listening(peer),
    ETCD_INITIAL_ADVERTISE_PEER_URLS: peer,
    ETCD_INITIAL_CLUSTER: ("peers" in beginning ? beginning.peers : [peer])
      .map((url) => `${nameOf(url)}=${url}`)
      .join(),
    // Also on a restart: if the data has disappeared, the member must not bootstrap a cluster of its own.
    ETCD_INITIAL_CLUSTER_STATE: beginning.kind === "new" ? "new" : "existing",
    ETCD_FORCE_NEW_CLUSTER: `${beginning.kind === "alone"}`,
  };
  if (beginning.kind === "new") variables["ETCD_INITIAL_CLUSTER_TOKEN"] = beginning.token;
  if (tls === null) return variables;
  for (const side of ["ETCD", "ETCD_PEER"]) {
    variables[`${side}_TRUSTED_CA_FILE`] = tls.ca;
    variables[`${side}_CERT_FILE`] = tls.cert;
    variables[`${side}_KEY_FILE`] = tls.key;
    variables[`${side}_CLIENT_CERT_AUTH`] = "true";
  }
  return variables;
}
