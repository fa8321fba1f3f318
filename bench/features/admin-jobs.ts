// The features of the HTTP API and of the command line. They use the data that the MQTT jobs have left.
import { type FeatureJob, inWindow, reading } from "./site.ts";

const get = (name: string, path: string): FeatureJob => ({ name, run: (site) => site.api("GET", path) });
const list = (name: string, path: string): FeatureJob => ({ name, run: (site) => site.list(path) });
const command = (line: string): FeatureJob => ({ name: line, run: (site) => site.cli(line) });
const lines = (count: number, lineOf: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => `${lineOf(at)}\n`).join("");

export const apiJobs: readonly FeatureJob[] = [
  {
    name: "publish, one message per request",
    run: (site, size) =>
      inWindow(size / 10, (at) => site.api("POST", "/messages", { topic: `api/${at}`, payload: reading }), 8),
  },
  {
    name: "retain at QoS 1, 100 per request",
    run(site, size) {
      const message = { payload: reading, qos: 1, retain: true };
      const batch = (at: number): unknown =>
        Array.from({ length: 100 }, (_, n) => ({ topic: `api/${at}/${n}`, ...message }));
      return inWindow(size / 100, (at) => site.api("POST", "/messages", batch(at)), 1);
    },
  },
  get("status", "/status"),
  get("metrics", "/metrics"),
  list("list sessions", "/clients?limit=1000"),
  get("sort sessions by their queues", "/clients?sort=queuedMessages&limit=100"),
  get("download sessions", "/clients?download=csv"),
  list("list retained messages", "/retained?filter=%23&limit=1000"),
  get("topic tree", "/topics/tree"),
  list("read a stream", "/streams/history/messages?from=earliest&limit=1000"),
  {
    name: "explain a publish",
    run: (site) => site.api("POST", "/explain", { action: "publish", clientId: "device-1", topic: "a" }),
  },
  get("back up", "/backup"),
  { name: "delete retained messages", run: (site) => site.api("DELETE", "/retained?filter=api/%23") },
  {
    name: "add bans, one per request",
    run: (site, size) =>
      inWindow(size / 50, (at) => site.api("PUT", "/bans", { name: `bad-${at}`, cause: "client" }), 1),
  },
  {
    name: "add users, one per request",
    run: (site, size) =>
      inWindow(size / 50, (at) => site.api("POST", "/users", { users: [{ userName: `api-${at}` }] }), 1),
  },
];

export const cliJobs: readonly FeatureJob[] = [
  { name: "pub -m", hasPeer: true, run: (site) => site.cli(`pub -p ${site.broker.port} -t cli -m on -q 1`) },
  {
    name: "pub -l",
    hasPeer: true,
    run: (site, size) =>
      site.cli(
        `pub -p ${site.broker.port} -t cli -l -q 1`,
        lines(size, () => reading),
      ),
  },
  {
    name: "sub -C",
    hasPeer: true,
    run: (site, size) => site.cli(`sub -p ${site.broker.port} -t state/# -v -C ${size}`),
  },
  command("status"),
  command("sessions list"),
  command("retained list state/#"),
  command("streams read history"),
  { name: "users add --count", run: (site, size) => site.cli(`users add meter- --count ${size} --generate`) },
  command("users list"),
  command("users add one-more --generate"),
  command("users remove one-more"),
  {
    name: "access upload",
    run: (site, size) =>
      site.cli(
        "access upload - --yes",
        `${lines(size / 10, (at) => `allow all meters/${at}/# user=meter-${at}`)}allow all #\n`,
      ),
  },
  command("access add allow all more/#"),
  command("reload"),
  command("backup store.backup"),
  command("streams purge history --filter plant/1 --yes"),
  command("sessions withdraw --filter commands/# --yes"),
];
