import { spawnSync } from "node:child_process";
import { existsSync, globSync, rmSync, writeFileSync } from "node:fs";

/** A third-party program that tests run against. */
export interface DebianProgram {
  readonly debianPackage: string;
  /** The tests that are skipped without the program. */
  readonly usedFor: string;
  readonly isInstalled: () => boolean;
}

const programs: readonly DebianProgram[] = [
  {
    debianPackage: "mosquitto-clients",
    usedFor: "tests with mosquitto_pub and mosquitto_sub",
    isInstalled: () => existsSync("/usr/bin/mosquitto_pub") && existsSync("/usr/bin/mosquitto_sub"),
  },
  {
    debianPackage: "mosquitto",
    usedFor: "tests that compare with another broker",
    isInstalled: () => existsSync("/usr/sbin/mosquitto"),
  },
  {
    debianPackage: "libfaketime",
    usedFor: "comparisons with mosquitto after a downtime",
    isInstalled: () => globSync("/usr/lib/*/faketime/libfaketime.so.1").length > 0,
  },
  {
    debianPackage: "openssl",
    usedFor: "tests of TLS, which make their certificates with it",
    isInstalled: () => existsSync("/usr/bin/openssl"),
  },
  {
    debianPackage: "pebble",
    usedFor: "tests of automatic TLS, for which it is the CA",
    isInstalled: () => existsSync("/usr/bin/pebble") && existsSync("/usr/bin/pebble-challtestsrv"),
  },
  {
    debianPackage: "prometheus",
    usedFor: "tests of the alerting rules with promtool",
    isInstalled: () => existsSync("/usr/bin/promtool"),
  },
  {
    debianPackage: "haproxy",
    usedFor: "tests behind a proxy that speaks the PROXY protocol",
    isInstalled: () => existsSync("/usr/sbin/haproxy"),
  },
  {
    debianPackage: "keepalived",
    usedFor: "tests of a floating address",
    isInstalled: () => existsSync("/usr/sbin/keepalived"),
  },
  {
    debianPackage: "curl",
    usedFor: "tests of keepalived's readiness check",
    isInstalled: () => existsSync("/usr/bin/curl"),
  },
  {
    debianPackage: "nginx",
    usedFor: "tests of the dashboard behind a reverse proxy",
    isInstalled: () => existsSync("/usr/sbin/nginx"),
  },
  {
    debianPackage: "libnginx-mod-stream",
    usedFor: "tests of a cluster behind nginx",
    isInstalled: () => existsSync("/usr/lib/nginx/modules/ngx_stream_module.so"),
  },
  {
    debianPackage: "chromium-headless-shell",
    usedFor: "tests with a browser",
    isInstalled: () => existsSync("/usr/lib/chromium/chromium-headless-shell"),
  },
  {
    debianPackage: "etcd-server",
    usedFor: "tests of clusters",
    isInstalled: () => existsSync("/usr/bin/etcd"),
  },
  {
    debianPackage: "mariadb-server",
    usedFor: "tests of flows to MySQL and MariaDB",
    isInstalled: () => existsSync("/usr/sbin/mariadbd"),
  },
  {
    debianPackage: "postgresql",
    usedFor: "tests of flows to PostgreSQL",
    isInstalled: () => existsSync("/usr/lib/postgresql"),
  },
  {
    debianPackage: "pgbouncer",
    usedFor: "tests of flows to PostgreSQL behind a connection pooler",
    isInstalled: () => existsSync("/usr/sbin/pgbouncer"),
  },
  {
    debianPackage: "influxdb",
    usedFor: "tests of flows to InfluxDB",
    isInstalled: () => existsSync("/usr/bin/influxd"),
  },
  {
    // Brings Java with it, and fetches Kafka.
    debianPackage: "maven",
    usedFor: "tests of flows from and to Kafka",
    isInstalled: () => existsSync("/usr/bin/mvn"),
  },
  {
    debianPackage: "redis-server",
    usedFor: "tests of the Redis Streams plugin",
    isInstalled: () => existsSync("/usr/bin/redis-server"),
  },
  {
    debianPackage: "strace",
    usedFor: "tests that count system calls or make them fail",
    isInstalled: () => existsSync("/usr/bin/strace"),
  },
  {
    debianPackage: "btrfs-progs",
    usedFor: "tests of the store on btrfs",
    isInstalled: () => spawnSync("mkfs.btrfs", ["-V"]).status === 0,
  },
  {
    debianPackage: "e2fsprogs",
    usedFor: "tests of the store on ext4",
    isInstalled: () => spawnSync("mkfs.ext4", ["-V"]).status === 0,
  },
  {
    debianPackage: "iproute2",
    usedFor: "tests of clusters whose networks are cut",
    isInstalled: () => spawnSync("ip", ["-V"]).status === 0,
  },
  {
    debianPackage: "python3-paho-mqtt",
    usedFor: "tests with paho",
    // Debian's Python is meant: another one first in PATH does not see Debian's packages.
    isInstalled: () => spawnSync("/usr/bin/python3", ["-c", "import paho.mqtt.client"]).status === 0,
  },
];

const policyFile = "/usr/sbin/policy-rc.d";

/**
 * Installs the missing programs when run as root on Debian. Otherwise, or if the installation fails, prints which tests
 * will be skipped.
 */
export function provideDebianPrograms(wanted: readonly DebianProgram[] = programs): void {
  const missing = wanted.filter((program) => !program.isInstalled());
  if (missing.length === 0) return;
  const packages = missing.map(({ debianPackage }) => debianPackage);
  const obstacle = whyNotInstallable();
  if (obstacle === undefined) {
    process.stdout.write(
      `Installing Debian packages that the tests need: ${packages.join(" ")}\n` +
        `${policyFile} keeps their services from starting, and is removed afterwards unless it already exists.\n`,
    );
    install(packages);
  }
  for (const { debianPackage, usedFor, isInstalled } of missing) {
    if (isInstalled()) continue;
    const reason = obstacle ?? "apt-get could not install it";
    process.stdout.write(`skipped: ${usedFor}: Debian's ${debianPackage} is missing and ${reason}\n`);
  }
}

function whyNotInstallable(): string | undefined {
  if (!existsSync("/etc/debian_version") || !existsSync("/usr/bin/apt-get")) return "this is not Debian";
  if (process.getuid?.() !== 0) return "only root may install it";
  return undefined;
}

function install(packages: readonly string[]): void {
  // Packages such as mosquitto start their service on installation, unless this file forbids it.
  const forbidStart = !existsSync(policyFile);
  if (forbidStart) writeFileSync(policyFile, "#!/bin/sh\nexit 101\n", { mode: 0o755 });
  try {
    if (aptGet("install", "--yes", "--no-install-recommends", ...packages) === "") return;
    // An image without package lists knows no package yet.
    const complaint = aptGet("update") + aptGet("install", "--yes", "--no-install-recommends", ...packages);
    if (complaint !== "") process.stdout.write(complaint);
  } finally {
    if (forbidStart) rmSync(policyFile, { force: true });
  }
}

/** Returns the output of apt-get if it failed, or an empty string. */
function aptGet(...args: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync("/usr/bin/apt-get", args, {
    encoding: "utf8",
    stdio: ["ignore", "pipe", "pipe"],
    env: { ...process.env, DEBIAN_FRONTEND: "noninteractive" },
  });
  return status === 0 ? "" : `${stdout}${stderr}${error?.message ?? ""}\n`;
}

if (import.meta.main) provideDebianPrograms();
