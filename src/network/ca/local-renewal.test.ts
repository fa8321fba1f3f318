import assert from "node:assert/strict";
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { temporaryFolder } from "../../../test/kit/temporary-folder.ts";
import { silentLogger, systemClock } from "../../foundation/base/mod.ts";
import { createConfig } from "../../foundation/config/mod.ts";
import { LocalRenewal } from "./local-renewal.ts";
import { isRenewalDue, serverFiles } from "./server-folder.ts";
import { newAuthority, renewServer, saveAuthority } from "./signing.ts";

const day = (number: number): number => Date.UTC(2030, 0, 1 + number);
const data_dir = temporaryFolder("ca");
const folder = join(data_dir, "managed", "tls");
const authority = await newAuthority("server", "ecdsa", day(0));
saveAuthority(folder, "server", authority);
const signOn = (number: number): Promise<void> =>
  renewServer(folder, authority, { now: day(number), change: () => ["a.test"] });

test("a renewal is due near and after the expiry, and after a clock was set back, but not in 1970", async () => {
  await signOn(100);
  const due = [0, day(50), day(100), day(739), day(741), day(900)].map((now) => isRenewalDue(folder, now));
  assert.deepEqual(due, [false, true, false, false, true, true]);
});

test("a certificate that expires with its CA is not renewed over and over", async () => {
  await signOn(7300);
  assert.equal(isRenewalDue(folder, day(7301)), false);
});

test("a certificate from another CA is never replaced", async () => {
  await signOn(0);
  saveAuthority(join(data_dir, "other"), "server", await newAuthority("server", "ecdsa", day(-7000)));
  const { certFile: cert_file, keyFile: key_file } = serverFiles(folder, "ecdsa");
  copyFileSync(join(data_dir, "other", "ca.crt"), cert_file);
  const before = readFileSync(cert_file);
  const config = createConfig({ data_dir, listeners: { mqtts: { addr: "127.0.0.1:0", cert_file, key_file } } });
  const clock = { ...systemClock, wallTime: () => day(700) };
  const renewal = new LocalRenewal({ config: () => config, clock, logger: silentLogger });
  await renewal.close();
  await assert.rejects(signOn(700), /from another CA/);
  assert.deepEqual([readFileSync(cert_file), renewal.isFailing], [before, false]);
});
