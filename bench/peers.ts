import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Carrier } from "./workload.ts";

/**
 * A broker to measure. In `command` and `config`, `{port}` is the loopback port to listen on, `{config}` the path of a
 * file with the text of `config` and `{data}` that of a folder for what is to be kept; `{node}` is the Node that runs
 * the benchmark, `{certificate}` and `{key}` are files for TLS.
 */
export interface Peer {
  readonly name: string;
  readonly command: readonly string[];
  readonly config: string;
  readonly protocols: readonly (4 | 5)[];
  /** What is different where it listens for something else than TCP. */
  readonly carriers?: Readonly<Partial<Record<Carrier, Partial<Pick<Peer, "command" | "config">>>>>;
  readonly version: () => string;
  /** Measured only when asked for by name: a way to run another peer, or one that few machines have. */
  readonly variant?: boolean;
  /** It uses all cores, and not the first one alone. */
  readonly onAllCores?: boolean;
}

/** Debian keeps servers where a user's PATH does not look. */
export const brokerEnvironment: NodeJS.ProcessEnv = { ...process.env, PATH: `${process.env["PATH"] ?? ""}:/usr/sbin` };

function packageVersion(path: string): string {
  const manifest: unknown = JSON.parse(readFileSync(new URL(path, import.meta.url), "utf8"));
  if (typeof manifest !== "object" || manifest === null || !("version" in manifest)) return "unknown";
  return String(manifest.version);
}

function natsVersion(): string {
  const text = execFileSync("nats-server", ["--version"], { encoding: "utf8", env: brokerEnvironment });
  return /v(\d\S+)/.exec(text)?.[1] ?? "unknown";
}

function mosquittoVersion(): string {
  // `mosquitto -h` ends with a status other than 0 and prints its version first.
  try {
    return execFileSync("mosquitto", ["-h"], { encoding: "utf8", env: brokerEnvironment });
  } catch (error) {
    const text = typeof error === "object" && error !== null && "stdout" in error ? String(error.stdout) : "";
    return /version (\S+)/.exec(text)?.[1] ?? "unknown";
  }
}

/** What bin/akasa.js and `npm start` give Node.js. */
export const nodeOptions = ["--min-semi-space-size=8", "--max-semi-space-size=8", "--v8-pool-size=1"] as const;

const mainFile = "src/cli/main.ts";

/** Akasa with one more line in its configuration. */
function akasa(name: string, line = ""): Peer {
  const config = (kind: string, more = ""): string =>
    `listeners: { ${kind}: { addr: '127.0.0.1:{port}'${more} } }\ndata_dir: {data}\n${line}\n`;
  return {
    name,
    command: ["{node}", ...nodeOptions, mainFile, "start", "--config", "{config}"],
    config: config("mqtt"),
    protocols: [4, 5],
    carriers: {
      tls: { config: config("mqtts", ", cert_file: '{certificate}', key_file: '{key}'") },
      ws: { config: config("ws", ", path: /mqtt") },
    },
    version: () => packageVersion("../package.json"),
    variant: name !== "akasa",
  };
}

const mosquittoConfig = `listener {port} 127.0.0.1
allow_anonymous true
persistence false
max_queued_messages 0
max_inflight_messages 100
set_tcp_nodelay true
log_dest none
`;

/** MQTT needs JetStream, which writes messages of QoS 1 to files. The port for NATS's own clients is any. */
const natsConfig = (more = ""): string => `server_name: bench
listen: "127.0.0.1:-1"
jetstream { store_dir: "{data}" }
mqtt { listen: "127.0.0.1:{port}"${more} }
`;

/** Akasa with so many shards, on all cores: what a message costs that crosses between them. */
function akasaShards(count: number): Peer {
  return { ...akasa(`akasa-shards-${count}`, `durability: memory\nshards: ${count}`), onAllCores: true };
}

const table: readonly Peer[] = [
  akasa("akasa"),
  akasa("akasa-io_uring", "transport: io_uring"),
  akasa("akasa-epoll", "transport: epoll"),
  akasa("akasa-node", "transport: node"),
  akasa("akasa-no-gather", "gather_microseconds: 0"),
  akasa("akasa-memory", "durability: memory"),
  akasaShards(1),
  akasaShards(2),
  akasaShards(4),
  {
    // Queues without a limit, so that no message of a measurement is dropped; no Nagle delay, as in every other peer.
    name: "mosquitto",
    command: ["mosquitto", "-c", "{config}"],
    config: mosquittoConfig,
    protocols: [4, 5],
    // Debian builds it without WebSocket. As `mosquitto`, which root's becomes, it could not read the key.
    carriers: { tls: { config: `${mosquittoConfig}user root\ncertfile {certificate}\nkeyfile {key}\n` } },
    version: mosquittoVersion,
  },
  {
    name: "nats",
    command: ["nats-server", "--config", "{config}"],
    config: natsConfig(),
    protocols: [4],
    carriers: { tls: { config: natsConfig(', tls { cert_file: "{certificate}", key_file: "{key}" }') } },
    version: natsVersion,
    variant: true,
  },
  {
    name: "aedes",
    command: ["{node}", "bench/peers/aedes.ts", "{port}"],
    config: "",
    protocols: [4],
    carriers: {
      tls: { command: ["{node}", "bench/peers/aedes.ts", "{port}", "tls", "{certificate}", "{key}"] },
      ws: { command: ["{node}", "bench/peers/aedes.ts", "{port}", "ws"] },
    },
    version: () => packageVersion("../node_modules/aedes/package.json"),
  },
];

/** The peer as it is where a workload comes in that way; undefined where it does not offer it. */
export function peerOver(peer: Peer, carrier: Carrier | undefined): Peer | undefined {
  if (carrier === undefined) return peer;
  const different = peer.carriers?.[carrier];
  return different === undefined ? undefined : { ...peer, ...different };
}

/** Every broker the benchmark knows, by name. A new one is one more entry. */
export const peers: ReadonlyMap<string, Peer> = new Map(table.map((peer) => [peer.name, peer]));

/** The peer of this name. `akasa@FOLDER`, or a variant with `@FOLDER`, is another checkout of Akasa. */
export function findPeer(name: string): Peer | undefined {
  const [, own = name, folder] = /^(akasa[^@]*)@(.+)$/.exec(name) ?? [];
  const peer = peers.get(own);
  if (peer === undefined || folder === undefined) return peer;
  const command = peer.command.map((word) => (word === mainFile ? join(folder, word) : word));
  return { ...peer, name, command, version: () => packageVersion(resolve(folder, "package.json")), variant: true };
}

/** Akasa as people start it, for the time of a start: it runs what `npm ci` has built, and finds compiled code. */
export function asInstalled(peer: Peer): Peer {
  return {
    ...peer,
    command: ["{node}", join(import.meta.dirname, "../bin/akasa.js"), "start", "--config", "{config}"],
  };
}

/**
 * The peer that `NAME=COMMAND` describes: words between spaces, with the places of {@link Peer} and `{config:FILE}`, a
 * copy of the file in which these are filled in.
 */
export function namedPeer(text: string): Peer {
  const [, name = "", line = ""] = /^([^\s=]+)=(.*)$/s.exec(text.trim()) ?? [];
  const command = line.split(/\s+/).filter((word) => word !== "");
  if (command.length === 0) throw new Error(`--peer wants 'NAME=COMMAND', not '${text}'`);
  if (peers.has(name)) throw new Error(`--peer ${name}: this name is taken`);
  let config = "";
  const words = command.map((word) =>
    word.replace(/\{config:([^}]+)\}/, (_, file: string) => {
      config = readFileSync(file, "utf8");
      return "{config}";
    }),
  );
  if (![config, ...words].some((part) => part.includes("{port}"))) {
    throw new Error(`--peer ${name}: neither its command nor its configuration names {port}, on which it is to listen`);
  }
  return { name, command: words, config, protocols: [4, 5], version: () => "" };
}

/** The peer all others are compared with. */
export const referencePeer = "mosquitto";
