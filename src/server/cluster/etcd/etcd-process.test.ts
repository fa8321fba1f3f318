import assert from "node:assert/strict";
import { test } from "node:test";
import { needShippedEtcd } from "../../../../test/kit/etcd.ts";
import { freePorts, SkipTest, temporaryFolder } from "../../../../test/kit/mod.ts";
import { type Logger, silentLogger, systemClock } from "../../../foundation/base/mod.ts";
import { readDataVersion } from "./data-version.ts";
import { EtcdProcess } from "./etcd-process.ts";
import { findEtcdPrograms } from "./etcd-programs.ts";

process.env["ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION"] = "true";
process.env["ETCD_EXPERIMENTAL_INITIAL_CORRUPT_CHECK"] = "true";
process.env["ETCD_COMPACTION_BATCH_LIMIT"] = "500";
process.env["ETCD_LOG_LEVEL"] = "info";

for (const minor of [4, 5, 6, 7]) {
  test(`etcd 3.${minor} recognizes all settings, and leaves data whose version is known`, async (context) => {
    try {
      needShippedEtcd();
    } catch (error) {
      if (error instanceof SkipTest) return context.skip(error.message);
      throw error;
    }
    const program = (await findEtcdPrograms()).find((each) => each.minor === minor);
    if (program === undefined) return context.skip(`etcd 3.${minor} is not installed`);
    const [client = "", peer = ""] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
    const folder = temporaryFolder("etcd-process");
    const running = Promise.withResolvers<string>();
    let output = "";
    const debug: Logger["debug"] = (_, fields) => {
      output += `${JSON.stringify(fields)}\n`;
      if (output.includes("set initial cluster version") && output.includes("serving client traffic"))
        running.resolve("running");
    };
    const beginning = { kind: "new", peers: [peer], token: "test" } as const;
    const settings = { folder, client, peer, address: "127.0.0.1", tls: null, program, beginning };
    const etcd = new EtcdProcess(settings, { clock: systemClock, logger: { ...silentLogger, debug } });
    assert.equal(await Promise.race([running.promise, etcd.ended]), "running");
    // A hash of the database commits its pending changes.
    await fetch(`${client}/v3/maintenance/hash`, { method: "POST", body: "{}" }).catch(() => null);
    await etcd.stop();
    assert.doesNotMatch(output, /unrecognized/);
    assert.equal((await readDataVersion(folder)).cluster, minor);
  });
}
