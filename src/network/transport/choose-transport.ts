import { type Logger, runtimeName } from "../../foundation/base/mod.ts";
import { isNativeCallError, loadAddon, type LoadedAddon, nameOfErrno, type NativeAddon } from "./native-addon.ts";
import { NativeTransport } from "./native-transport.ts";
import { BatchingNodeTransport, nodeTransport, type Transport } from "./transport.ts";

/** The configured transport. */
export type TransportSetting = "auto" | "io_uring" | "epoll" | "node";

/** The transport in use. */
export type TransportName = Exclude<TransportSetting, "auto">;

/** The selected transport, and the reason for any fallback in the order io_uring, epoll, node. */
export interface TransportChoice {
  readonly name: TransportName;
  readonly wanted: TransportSetting;
  /** One line. */
  readonly reason: string;
  readonly transport: Transport;
}

/** Inputs of {@link chooseTransport}. The last two are for tests. */
export interface TransportDependencies {
  readonly wanted: TransportSetting;
  readonly connectionsMax: number;
  readonly gatherMicroseconds: number;
  readonly logger: Logger;
  readonly platform?: string;
  readonly load?: () => LoadedAddon;
}

type Found = Pick<TransportChoice, "name" | "reason" | "transport">;

/**
 * Selects the best available transport: io_uring, epoll or node:net. Never fails, and logs the choice and its reason.
 */
export function chooseTransport(dependencies: TransportDependencies): TransportChoice {
  const { wanted, logger } = dependencies;
  const found = find(dependencies);
  const fields = { transport: found.name, reason: found.reason };
  const isFallback = wanted !== "auto" && wanted !== found.name;
  if (isFallback) logger.warn(`transport: ${wanted} is unavailable; falling back to ${found.name}`, fields);
  else logger.info("transport", fields);
  return { ...found, wanted };
}

function find(dependencies: TransportDependencies): Found {
  const { wanted, platform = process.platform, load = loadAddon } = dependencies;
  const withNode = (reason: string): Found => ({ name: "node", reason, transport: openNode(dependencies) });
  if (wanted === "node") return withNode("as configured");
  if (platform !== "linux") return withNode(`io_uring and epoll need Linux, and this is ${platform}`);
  if (runtimeName() !== "Node.js") return withNode(`the native transport needs Node.js, and this is ${runtimeName()}`);
  const { addon, reason } = load();
  if (addon === null) return withNode(reason);
  let why = "as configured";
  if (wanted !== "epoll") {
    const ring = open(addon, "io_uring", dependencies);
    if (typeof ring !== "string") return { name: "io_uring", reason: "available", transport: ring };
    why = ring;
  }
  const epoll = open(addon, "epoll", dependencies);
  if (typeof epoll === "string") return withNode(epoll);
  return { name: "epoll", reason: why, transport: epoll };
}

function openNode({ gatherMicroseconds }: TransportDependencies): Transport {
  return gatherMicroseconds === 0 ? nodeTransport : new BatchingNodeTransport(gatherMicroseconds / 1000);
}

/** Returns the transport, or the reason why it is unavailable. */
function open(
  addon: NativeAddon,
  backend: "io_uring" | "epoll",
  { connectionsMax, gatherMicroseconds }: TransportDependencies,
): NativeTransport | string {
  try {
    return new NativeTransport(addon, { backend, connectionsMax, gatherMicroseconds });
  } catch (error) {
    if (!isNativeCallError(error)) throw error;
    return `${backend} is unavailable: ${error.message}: ${explain(nameOfErrno(error.errno))}`;
  }
}

function explain(code: string): string {
  switch (code) {
    case "EPERM":
    case "EACCES":
      return `${code}, not permitted here (the seccomp profile of a container, or kernel.io_uring_disabled)`;
    case "ENOMEM":
      return `${code}, the locked memory limit is too low (RLIMIT_MEMLOCK: ulimit -l)`;
    case "ENOSYS":
      // Podman's seccomp profile returns ENOSYS on any kernel.
      return `${code}, not permitted here (the seccomp profile of a container), or the kernel is older than Linux 6.1`;
    case "EINVAL":
    case "ENOPROTOOPT":
    case "EOPNOTSUPP":
      return `${code}, the kernel is too old (Linux 6.1 is needed)`;
    default:
      return code;
  }
}
