// The device CA signs nothing that would give access to the wrong key or tenant.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { systemClock } from "../../../src/foundation/base/mod.ts";
import { deviceCaFolderOf } from "../../../src/foundation/config/mod.ts";
import { loadSigning } from "../../../src/network/ca/mod.ts";
import { startTestApi } from "../../kit/api-under-test.ts";
import { CommandFolder } from "../kit/command-folder.ts";
import { scenario } from "../kit/scenario.ts";

const { issueDevice, newAuthority, newKey, saveAuthority } = await loadSigning();
const now = systemClock.wallTime();
const proxied = { addr: "127.0.0.1:0", proxy_mode: "TlsTermination", use_identity_as_username: "cn" } as const;

/** Runs `akasa ca`, and returns its standard error. */
async function ca(folder: CommandFolder, line: string): Promise<string> {
  return (await folder.attempt("ca", ...line.split(" "), "--data-dir", "akasa-data")).errors;
}

async function folderWithPump(): Promise<CommandFolder> {
  const folder = new CommandFolder();
  saveAuthority(
    deviceCaFolderOf(join(folder.path, "akasa-data")),
    "device",
    await newAuthority("device", "ecdsa", now),
  );
  await ca(folder, "issue pump");
  return folder;
}

const fileOf = ({ path }: CommandFolder): string => join(path, "devices/pump.crt");
const serialOf = (folder: CommandFolder): string => new X509Certificate(readFileSync(fileOf(folder))).serialNumber;

scenario("a revoked device is not renewed, even with a new key", async () => {
  using folder = await folderWithPump();
  await ca(folder, "revoke pump");
  assert.match(await ca(folder, "renew pump --new-key -o next"), /pump is revoked or not listed/);
});

scenario("a renewal writes no certificate beside a revoked key", async () => {
  using folder = await folderWithPump();
  await ca(folder, "renew pump --new-key -o next");
  await ca(folder, `revoke --serial ${serialOf(folder)}`);
  assert.match(await ca(folder, "renew pump"), /pump\.crt is revoked or not listed/);
});

scenario("a certificate of another CA is not renewed, even with a listed serial number", async () => {
  using folder = await folderWithPump();
  const subject = { name: "pump", key: await newKey("ecdsa"), days: 1, now, serial: serialOf(folder).toLowerCase() };
  const { certificate } = await issueDevice(await newAuthority("device", "ecdsa", now), subject);
  writeFileSync(fileOf(folder), certificate);
  assert.match(await ca(folder, "renew pump"), /is from another CA/);
});

scenario("behind a proxy that reports only the name, ca issue refuses a namesake in a tenant", async () => {
  using folder = await folderWithPump();
  writeFileSync(join(folder.path, "akasa.yaml"), JSON.stringify({ listeners: { mqtt: proxied } }));
  assert.match(await ca(folder, "issue pump --tenant acme"), /has a certificate outside this tenant/);
});

scenario("behind a proxy that reports only the name, the API refuses a namesake in a tenant", async () => {
  using folder = await folderWithPump();
  const settings = { data_dir: join(folder.path, "akasa-data"), durability: "memory" } as const;
  await using api = await startTestApi(settings, { moreListeners: { ws: proxied } });
  const response = await api.request("/users/pump/certificates", { method: "POST", body: { tenant: "acme" } });
  assert.match(await response.text(), /has a certificate outside this tenant/);
});
