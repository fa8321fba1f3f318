// The jobs of each part of .ci/run.
import { globSync } from "node:fs";
import { join } from "node:path";
import { type TestGroup, testFilesOf } from "../test-groups.ts";
import type { Job, Lock, Variant } from "./job.ts";
import type { Report } from "./report.ts";
import { testJobs, type TestOptions } from "./test-jobs.ts";
import { type Check, tierOf } from "./tiers.ts";

const root = join(import.meta.dirname, "../..");

/** The parts that run in the queue. .ci/run describes them. */
export const parts = [
  "quick",
  "system",
  "cluster",
  "variants",
  "stress",
  "compare",
  "release",
  "clients",
  "deployments",
] as const;

/** A name in {@link parts}. */
export type Part = (typeof parts)[number];

/** System tests that are repeated with two shards. Tests that set their own shard count do not belong here. */
const shardedTests = [
  // Routing, sessions and storage.
  "{mqttjs,original}-*",
  "{mosquitto-bridge,mosquitto-clients,paho,large-messages,frozen-subscriber}",
  "{delayed-messages,retained-replay,retained-source,disk-full,disk-use,archive-commands}",
  // Listeners, credentials and limits, of which each shard has a copy.
  "{listeners,listener-options,listener-psk,proxy-protocol,websocket,tls-certificates,tls-devices,tls-reload}",
  "{tcp-acknowledgements,transport-fallback}",
  "{access-after-restart,access-rules,authenticators,connect-restrictions,device-secrets,go-auth-http,tokens}",
  "{abuse,hostile-*,login-storm,secrets,secrets-authentication,tenants}",
  // Operations that involve all shards.
  "{client-commands,command-line,demo,service-manager,status,stopping,topic-explorer}",
  // Flows, streams and queues.
  "{decoding,failure-policy,flow-{bridge,devices,operations,orphans,retry,skip,sparkplug,streams}}",
  "{streams,streams-*,stream-{api,erasure,groups,iterators},queues,queue-workers}",
];

/** The conformance tests that matter most with clients on different nodes. */
const acrossNodes = ["qos1", "qos2", "redelivery", "retain-store", "session-start", "shared-delivery"];

/** The groups that the parts `quick`, `system` and `cluster` divide among them. */
const checkoutGroups: readonly TestGroup[] = ["unit", "conformance", "system", "servers", "slow", "sim"];

/** The inputs of {@link jobsOfPart}. */
export interface PartContext extends TestOptions {
  readonly report: Report;
  /** Selects the checks to run, for example by tier or by area. */
  readonly includes: (check: Check) => boolean;
  /** The environment of scripts, which lacks the broker settings for tests. */
  readonly env: NodeJS.ProcessEnv;
}

/** Plans one part. */
export async function jobsOfPart(part: Part, context: PartContext): Promise<Job[]> {
  const groups = (names: readonly TestGroup[], isInPart: (check: Check) => boolean = () => true): Job[] =>
    names.flatMap((group) => {
      const checks = testFilesOf(group).map((file) => ({ file, group, variant: {} }));
      const files = checks.filter((check) => isInPart(check) && context.includes(check)).map(({ file }) => file);
      return testJobs(group, files, context);
    });
  const afterQuick = (): Job[] => groups(checkoutGroups, (check) => tierOf(check) !== "quick");
  const script = (section: string, command: string, ...locks: Lock[]): Job[] => {
    const args = command.split(" ");
    if (!context.includes({ file: args[0] ?? "", group: section, variant: {} })) return [];
    return [{ kind: "script", section, args, env: context.env, locks, secondsMax: 1200 }];
  };
  const soak = "test/soak/main.ts --minutes 0 --seed 1";
  switch (part) {
    case "quick":
      return groups(checkoutGroups, (check) => tierOf(check) === "quick");
    case "system":
      return afterQuick().filter(({ locks }) => !locks.includes("cluster"));
    case "cluster": {
      const files = acrossNodes.map((name) => `test/conformance/v5.0/${name}.test.ts`);
      const onNodes = script("cluster", `scripts/test.ts --nodes 3 ${files.join(" ")}`, "cluster");
      return [...afterQuick().filter(({ locks }) => locks.includes("cluster")), ...onNodes];
    }
    case "variants":
      return variantJobs(context);
    case "stress":
      return [
        // The seed is fixed, so that the result depends only on the change. A scheduled workflow explores new seeds.
        ...script("fuzzers", "scripts/fuzz.ts --fixed --seed 1 --threads 1"),
        ...script("sanitizers", "scripts/sanitize.ts"),
        ...script("soak", `${soak} one-shard`),
        ...script("soak", `${soak} two-shards`),
        // This test fails on any logged error, and its leases and commit timeouts assume that it gets CPU time.
        ...script("soak", `${soak} three-nodes`, "cluster", "machine"),
      ];
    case "compare":
      // The comparison fills the machine by itself, and measures delays.
      return script("compare", "test/compare/main.ts", "machine");
    case "release":
      return groups(["release"]);
    case "clients":
      return groups(["clients"]);
    case "deployments":
      return groups(["release-extended"]);
    default:
      return part satisfies never;
  }
}

function systemFiles(patterns: readonly string[]): string[] {
  const files = patterns.flatMap((pattern) => {
    const matches = globSync(`test/system/*/${pattern}.test.ts`, { cwd: root });
    if (matches.length === 0) throw new Error(`no system test matches ${pattern}`);
    return matches;
  });
  return [...new Set(files)].toSorted();
}

async function variantJobs({ report, namePattern, includes }: PartContext): Promise<Job[]> {
  const repeat = (variant: Variant, system: readonly string[] = []): Job[] =>
    Object.entries({ conformance: testFilesOf("conformance"), system }).flatMap(([group, files]) => {
      const selected = files.filter((file) => includes({ file, group, variant }));
      return testJobs(group, selected, { variant, namePattern });
    });
  return [
    ...repeat({ listener: "tls" }),
    ...repeat({ listener: "websocket" }),
    ...repeat({ shards: "2" }, systemFiles(shardedTests)),
    ...(await otherTransports(report)).flatMap((transport) =>
      repeat({ transport }, systemFiles(["tls-{certificates,devices,reload}"])),
    ),
  ];
}

/** The transports that work on this machine, except the default transport. */
async function otherTransports(report: Report): Promise<string[]> {
  const { silentLogger } = await import("../../src/foundation/base/mod.ts");
  const { chooseTransport } = await import("../../src/network/transport/mod.ts");
  const [usual, ...choices] = (["auto", "io_uring", "epoll", "node"] as const).map((wanted) => {
    const choice = chooseTransport({ wanted, connectionsMax: 1, gatherMicroseconds: 0, logger: silentLogger });
    choice.transport.close();
    return { wanted, name: choice.name, reason: choice.reason };
  });
  for (const { wanted, name, reason } of choices) if (name !== wanted) report.skip(`tests on ${wanted}`, reason);
  return choices.filter(({ wanted, name }) => name === wanted && name !== usual?.name).map(({ name }) => name);
}
