import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { RawClient, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { startAkasaProcess } from "../kit/akasa-process.ts";
import { persistent } from "../kit/persistent.ts";
import { scenario } from "../kit/scenario.ts";

/** Counts the fsyncs in a trace, and the writes to files that were opened with O_DSYNC. */
function countFlushes(trace: string): number {
  // A call that another thread interrupts has two lines.
  const opensSynchronous = new Map<string, boolean>();
  const isSynchronous = new Map<string, boolean>();
  let flushes = 0;
  for (const line of trace.split("\n")) {
    const [thread = ""] = line.split(" ");
    if (line.includes(" openat(")) opensSynchronous.set(thread, line.includes("O_DSYNC"));
    const opened = / openat\b.* = (\d+)$/.exec(line)?.[1];
    if (opened !== undefined) isSynchronous.set(opened, opensSynchronous.get(thread) === true);
    const written = / pwritev\((\d+)/.exec(line)?.[1] ?? "";
    if (/\b(?:fsync|fdatasync)\(/.test(line) || isSynchronous.get(written) === true) flushes++;
  }
  return flushes;
}

/** Counts what a process asks the disk to keep; needs strace and the right to use it. */
function flushCounter(): { readonly wrapper: readonly string[]; count(): number } & Disposable {
  const folder = temporaryFolder("strace");
  const file = join(folder, "calls");
  const words = ["-D", "-f", "-o", file, "-e", "trace=fsync,fdatasync,openat,pwritev"];
  if (spawnSync("strace", [...words, "true"]).status !== 0) {
    rmSync(folder, { recursive: true });
    throw new SkipTest("strace is not there, or may not be used");
  }
  return {
    // The runner of the tests asks for brokers that keep everything in memory.
    wrapper: ["env", "AKASA_DURABILITY=local", "strace", ...words],
    count: () => countFlushes(readFileSync(file, "utf8")),
    [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }),
  };
}

scenario("every acknowledgement of a single publisher follows its own fsync; many publishers share one", async () => {
  using flushes = flushCounter();
  await using akasa = await startAkasaProcess("", flushes.wrapper);
  const clients = new Set<RawClient>();
  const target = { ...akasa, adopt: (client: RawClient): void => void clients.add(client) };
  const away = await RawClient.connected(target, 5, persistent(5, "away"));
  await away.subscribe("d", { qos: 1 });
  await away.disconnect();

  const alone = await RawClient.connected(target, 5);
  const before = flushes.count();
  for (let index = 0; index < 50; index++) await alone.publishAcked("d", `m${index}`, { qos: 1 });
  assert.ok(flushes.count() - before >= 50, `${flushes.count() - before} flushes for 50 messages`);

  const many = await Promise.all(Array.from({ length: 40 }, () => RawClient.connected(target, 5)));
  const shared = flushes.count();
  for (let index = 0; index < 20; index++) {
    // The messages of a round arrive together, even if the disk is faster than this process.
    akasa.signal("SIGSTOP");
    const acknowledged = many.map((client) => client.publishAcked("d", `m${index}`, { qos: 1 }));
    akasa.signal("SIGCONT");
    await Promise.all(acknowledged);
  }
  const used = flushes.count() - shared;
  assert.ok(used >= 20 && used < 400, `${used} flushes for 800 messages`);
  for (const client of clients) client.close();
});
