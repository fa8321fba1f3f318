// Device certificates in handshakes and on open connections. CI repeats this on each transport and with two shards.
import assert from "node:assert/strict";
import type { TLSSocket } from "node:tls";
import type { ApiSchemas } from "../../../src/admin/http/mod.ts";
import { systemClock } from "../../../src/foundation/base/mod.ts";
import { loadSigning } from "../../../src/network/ca/mod.ts";
import { RawClient } from "../../kit/mod.ts";
import { eventually } from "../cluster/cluster-processes.ts";
import { startDeviceSite } from "../access/device-site.ts";
import { scenario } from "../kit/scenario.ts";

const within = { within: 120_000 };

scenario(
  "a refused certificate is reported with its unverified name",
  async () => {
    await using site = await startDeviceSite();
    const stranger = await (await loadSigning()).newAuthority("device", "ecdsa", systemClock.wallTime() - 86_400_000);
    const devices = {
      expired: await site.sign("expired", { seconds: -60 }),
      revoked: await site.issue("revoked"),
      foreign: await site.sign("foreign", { by: stranger }),
    };
    const explain = (clientId: string) =>
      site.json("/explain", { method: "POST", body: { action: "connect", clientId } });
    assert.equal((await explain("revoked"))["allowed"], true);
    await site.revoke({ serials: [devices.revoked.serial] });
    assert.match(String((await explain("revoked"))["explanation"]), /the certificate of revoked is revoked/);
    for (const [name, device] of Object.entries(devices)) {
      for (const protocol of ["mqtts", "wss"] as const) await assert.rejects(site.connect(device, { protocol }));
      const items = (await site.json(`/refused-clients?userName=${name}`))["items"] as ApiSchemas["RefusedClient"][];
      assert.deepEqual(items.map(({ listener }) => listener).toSorted(), ["mqtts", "wss"]);
      const { allowed, explanation } = await explain(name);
      assert.equal(allowed, false);
      assert.match(String(explanation), new RegExp(`as ${name} .*certificate: .*the name is unverified`));
    }
    await eventually(async () =>
      assert.match(JSON.stringify((await site.json("/status"))["alerts"]), /connectionsRefused/),
    );
  },
  within,
);

scenario(
  "revoking a name ends its password and unlisted certificates, but not a later or foreign certificate",
  async () => {
    await using site = await startDeviceSite();
    const userName = '泵 "7", a+b\\';
    const { items } = await site.json("/users", { method: "POST", body: { users: [{ userName }] } });
    const password = (items as { secret: string }[])[0]?.secret ?? "";
    const withPassword = await RawClient.connected(site.admin, 5, { userName, password });
    const unlisted = await site.sign(userName);
    await using direct = await site.connect(unlisted);
    await using browser = await site.connect(unlisted, { protocol: "wss" });
    await using bystander = await site.connect(await site.sign(userName, { by: site.otherCa }));
    await Promise.all([direct.closed(), browser.closed(), site.revoke({ userNames: [userName], confirm: true })]);
    await withPassword.expectDisconnect(0x87);
    await using later = await site.connect(await site.issue(userName));
    await assert.rejects(site.connect(unlisted));
    await Promise.all([
      later.closed(),
      site.request(`/users/${encodeURIComponent(userName)}?confirm=true`, { method: "DELETE" }),
    ]);
    await bystander.client.publishAsync("t", "still connected", { qos: 1 });
  },
  within,
);

scenario(
  "a client is disconnected when its certificate expires, and cannot resume its TLS session",
  async () => {
    await using site = await startDeviceSite();
    await using bystander = await site.connect(await site.sign("bystander"));
    await bystander.client.subscribeAsync("will");
    const will = { topic: "will", payload: Buffer.from("offline") };
    // On a busy machine, the first certificate may expire before its handshake.
    const { pair, device } = await eventually(async () => {
      const signed = await site.sign("pump", { seconds: 2 });
      return { pair: signed, device: await site.connect(signed, { will }) };
    });
    await using _device = device;
    const session = (device.client.stream as TLSSocket).getSession() ?? assert.fail("no TLS session");
    await device.closed();
    assert.equal((await bystander.next()).text, "offline");
    await assert.rejects(site.connect(pair, { session }));
  },
  within,
);
