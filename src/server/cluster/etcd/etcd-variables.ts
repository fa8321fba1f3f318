// The environment of an etcd member. etcd 3.6 has renamed its experimental settings, and 3.7 ignores the old names.
import { availableParallelism } from "node:os";

type Variables = Readonly<Record<string, string | undefined>>;

/** The first minor version with the new names, and with a limit on the Raft entries that a member keeps in memory. */
export const stableNamesMinor = 6;

/** Overrides of etcd's defaults. The same variables in Akasa's environment take precedence. */
const tuning = {
  // Half of etcd's defaults, which halves the pause in durable writes after a leader failure.
  ETCD_HEARTBEAT_INTERVAL: "50",
  ETCD_ELECTION_TIMEOUT: "500",
  // A member that rejoins does not force an election.
  ETCD_PRE_VOTE: "true",
  // etcd keeps all Raft entries since the last snapshot in memory, by default 100,000.
  ETCD_SNAPSHOT_COUNT: "1000",
  // The log may grow to half of the quota while a running node is slow or copies a snapshot.
  ETCD_QUOTA_BACKEND_BYTES: `${8 * 1024 ** 3}`,
  // Files of 64 MB that are kept although a snapshot covers them. Default: 5.
  ETCD_MAX_WALS: "2",
  // Go collects a small heap rarely, and a heap that is full of Raft entries as often as the limit requires.
  GOGC: "200",
  GOMEMLIMIT: "256MiB",
  // With a second processor, Go wakes a thread for each goroutine. On two cores, the broker needs that core anyway.
  ...(availableParallelism() <= 2 ? { GOMAXPROCS: "1" } : {}),
  ETCD_LOG_LEVEL: "warn",
} as const;

/** Raft entries that stay in memory for slow members, which otherwise copy a snapshot. Default: 5,000. */
const catchUpEntries = "500";

/** Settings that had the prefix `EXPERIMENTAL_` before etcd 3.6. */
const renamed = [
  "BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES",
  "COMPACT_HASH_CHECK_TIME",
  "COMPACTION_BATCH_LIMIT",
  "COMPACTION_SLEEP_INTERVAL",
  "CORRUPT_CHECK_TIME",
  "DISTRIBUTED_TRACING_ADDRESS",
  "DISTRIBUTED_TRACING_INSTANCE_ID",
  "DISTRIBUTED_TRACING_SAMPLING_RATE",
  "DISTRIBUTED_TRACING_SERVICE_NAME",
  "DOWNGRADE_CHECK_TIME",
  "ENABLE_DISTRIBUTED_TRACING",
  "MEMORY_MLOCK",
  "PEER_SKIP_CLIENT_SAN_VERIFICATION",
  "SNAPSHOT_CATCHUP_ENTRIES",
  "WARNING_APPLY_DURATION",
  "WARNING_UNARY_REQUEST_DURATION",
  "WATCH_PROGRESS_NOTIFY_INTERVAL",
];

/** Experimental settings that etcd 3.6 has turned into feature gates. */
const featureGates = {
  ETCD_EXPERIMENTAL_COMPACT_HASH_CHECK_ENABLED: "CompactHashCheck",
  ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK: "InitialCorruptCheck",
  ETCD_EXPERIMENTAL_STOP_GRPC_SERVICE_ON_DEFRAG: "StopGRPCServiceOnDefrag",
  ETCD_EXPERIMENTAL_TXN_MODE_WRITE_WITH_SHARED_BUFFER: "TxnModeWriteWithSharedBuffer",
} as const;

/** Combines Akasa's defaults with the operator's variables, under the names that a minor version of etcd reads. */
export function tunedVariables(minor: number, inherited: Variables): Variables {
  const isStable = minor >= stableNamesMinor;
  const variables = new Map(Object.entries(inherited));
  for (const setting of renamed) {
    const [stable, experimental] = [`ETCD_${setting}`, `ETCD_EXPERIMENTAL_${setting}`];
    const value = inherited[stable] ?? inherited[experimental];
    // etcd 3.6 refuses to start if both names are set.
    variables.delete(isStable ? experimental : stable);
    if (value !== undefined) variables.set(isStable ? stable : experimental, value);
  }
  if (!isStable) return { ...tuning, ...Object.fromEntries(variables) };
  for (const [name, gate] of Object.entries(featureGates)) {
    if (!variables.delete(name)) continue;
    const gates = [`${gate}=${inherited[name]}`, variables.get("ETCD_FEATURE_GATES")];
    variables.set("ETCD_FEATURE_GATES", gates.filter(Boolean).join());
  }
  return { ...tuning, ETCD_SNAPSHOT_CATCHUP_ENTRIES: catchUpEntries, ...Object.fromEntries(variables) };
}

/**
 * The variables passed on to etcd. The full environment may hold secrets of flows and hooks, or proxy settings.
 * @param scope `platform`: only the variables without which etcd does not run
 */
export function inheritedVariables(scope: "all" | "platform"): Variables {
  const isWanted =
    scope === "all"
      ? /^(?:PATH|SystemRoot|GO(?:GC|MAXPROCS|MEMLIMIT)|ETCD_(?!CONFIG_FILE$).*)$/i
      : /^(?:PATH|SystemRoot|ETCD_UNSUPPORTED_ARCH)$/i;
  const wanted = Object.entries(process.env).filter(([name]) => isWanted.test(name));
  // etcd 3.4 requires this variable on every architecture except x64.
  return { ...(process.arch === "arm64" ? { ETCD_UNSUPPORTED_ARCH: "arm64" } : {}), ...Object.fromEntries(wanted) };
}
