import { fileURLToPath } from "node:url";
import { silentLogger } from "../../../src/foundation/base/mod.ts";
import { chooseTransport } from "../../../src/network/transport/choose-transport.ts";
import { loadAddon, type LoadedAddon } from "../../../src/network/transport/native-addon.ts";
import { type NativeSettings, NativeTransport } from "../../../src/network/transport/native-transport.ts";
import { loopback, openSockets, unixPath, type WireKind } from "./wire.ts";

type Variant = readonly [name: string, settings: Partial<NativeSettings>, unix?: "unix"];

/** Tiny limits, so that every resource gets exhausted. */
const scarce: Partial<NativeSettings> = { areaBytes: 16 * 1024, ringEntries: 8, receiveBuffers: 4 };

const variants: readonly Variant[] = [
  ["epoll", { backend: "epoll" }],
  ["epoll, Unix socket", { backend: "epoll" }, "unix"],
  ["epoll, a small receive area", { backend: "epoll", ...scarce }],
  ["epoll, gathering", { backend: "epoll", gatherMicroseconds: 200 }],
  ["io_uring", { backend: "io_uring" }],
  ["io_uring, Unix socket", { backend: "io_uring" }, "unix"],
  ["io_uring, whole buffers", { backend: "io_uring", incrementalBuffers: false }],
  ["io_uring, small rings and buffers", { backend: "io_uring", ...scarce }],
  ["io_uring, few whole buffers", { backend: "io_uring", ...scarce, receiveBuffers: 1, incrementalBuffers: false }],
  ["io_uring, gathering", { backend: "io_uring", gatherMicroseconds: 200 }],
  ["io_uring, nothing deferred", { backend: "io_uring", gatherMicroseconds: 200, deferredWork: false }],
];

/** The addon's directory. scripts/sanitize.ts selects a build with sanitizers. */
export const addonFolder: string =
  process.env["TEST_ADDON_FOLDER"] ?? fileURLToPath(new URL("../../../native/.build/", import.meta.url));

function loadTested(): LoadedAddon {
  return loadAddon(addonFolder);
}

/** Opens a native transport from the addon in `folder`. */
export function openNative(settings: Partial<NativeSettings>, folder: string = addonFolder): NativeTransport {
  const { addon, reason } = loadAddon(folder);
  if (addon === null) throw new Error(reason);
  return new NativeTransport(addon, { backend: "epoll", connectionsMax: 4096, gatherMicroseconds: 0, ...settings });
}

/** Returns the reason why the backend is unavailable, or undefined if it works. */
export function nativeSkipReason(backend: "io_uring" | "epoll"): string | undefined {
  const dependencies = { connectionsMax: 1, gatherMicroseconds: 0, logger: silentLogger, load: loadTested };
  const choice = chooseTransport({ wanted: backend, ...dependencies });
  choice.transport.close();
  return choice.name === backend ? undefined : choice.reason;
}

function kindOf([name, settings, unix]: Variant): WireKind {
  const skip = nativeSkipReason(settings.backend ?? "epoll");
  return {
    name,
    ...(skip === undefined ? {} : { skip }),
    variant: name !== settings.backend,
    open: () => openSockets(unix === undefined ? loopback : { kind: "unix", path: unixPath() }, openNative(settings)),
  };
}

/** The native transports that must pass the contract tests. */
export const nativeWireKinds: readonly WireKind[] = variants.map(kindOf);
