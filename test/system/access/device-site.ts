import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { IClientOptions } from "mqtt";
import type { ApiSchemas } from "../../../src/admin/http/mod.ts";
import { systemClock } from "../../../src/foundation/base/mod.ts";
import { deviceCaFolderOf, mutualTlsKeysOf } from "../../../src/foundation/config/mod.ts";
import { type Authority, loadSigning, serverFiles } from "../../../src/network/ca/mod.ts";
import { startTestApi, type TestApi } from "../../kit/api-under-test.ts";
import { type ConfigOverrides, temporaryFolder } from "../../kit/mod.ts";
import { transportUnderTest } from "../../kit/transport-under-test.ts";
import { MqttJs } from "../kit/mqttjs-client.ts";

type Pair = Pick<ApiSchemas["IssuedCertificate"], "certificate" | "key">;

/** A broker in this process, with passwords on `mqtt`, and device certificates on `mqtts` and `wss`. */
export interface DeviceSite extends TestApi {
  /** The folder of the device CA. */
  readonly folder: string;
  /** Another CA that the listeners trust. */
  readonly otherCa: Authority;
  issue(name: string, order?: object): Promise<ApiSchemas["IssuedCertificate"]>;
  /** Signs a certificate that no list has. */
  sign(
    name: string,
    options?: { readonly seconds?: number; readonly by?: Authority; readonly tenant?: string },
  ): Promise<Pair>;
  revoke(body: object): Promise<Record<string, unknown>>;
  connect(pair: Pair, options?: IClientOptions & { readonly session?: Buffer }): Promise<MqttJs>;
}

export async function startDeviceSite(overrides: ConfigOverrides = {}): Promise<DeviceSite> {
  const { issueDevice, newAuthority, newKey, renewServer, saveAuthority } = await loadSigning();
  const data_dir = temporaryFolder("devices");
  const [folder, tls] = [deviceCaFolderOf(data_dir), join(data_dir, "managed/tls")];
  const now = systemClock.wallTime() - 10 * 86_400_000;
  const create = (role: "server" | "device"): Promise<Authority> => newAuthority(role, "ecdsa", now);
  const [serverCa, deviceCa, otherCa] = await Promise.all([create("server"), create("device"), create("device")]);
  saveAuthority(tls, "server", serverCa);
  saveAuthority(folder, "device", deviceCa);
  await renewServer(tls, serverCa, { now, change: () => ["127.0.0.1"] });
  const [password_file, ca_file] = [join(data_dir, "managed/passwords"), join(data_dir, "managed/both.crt")];
  writeFileSync(password_file, "");
  writeFileSync(ca_file, deviceCa.certificate.toString() + otherCa.certificate.toString());
  const { certFile: cert_file, keyFile: key_file } = serverFiles(tls, "ecdsa");
  const mqtts = { addr: "127.0.0.1:0", cert_file, key_file, ...mutualTlsKeysOf(data_dir), ca_file };
  const auth = { enable: true, password_file, ...overrides.auth };
  const settings = { data_dir, durability: "memory", ...transportUnderTest(), ...overrides, auth } as const;
  const api = await startTestApi(settings, { moreListeners: { mqtts, wss: mqtts } });
  return {
    ...api,
    folder,
    otherCa,
    async issue(name, body = {}) {
      const response = await api.request(`/users/${encodeURIComponent(name)}/certificates`, { method: "POST", body });
      assert.equal(response.status, 201);
      return (await response.json()) as ApiSchemas["IssuedCertificate"];
    },
    sign: async (name, { seconds = 3600, by = deviceCa, tenant } = {}) =>
      issueDevice(by, {
        name,
        tenant,
        key: await newKey("ecdsa"),
        days: 1,
        now: systemClock.wallTime() + (seconds - 86_400) * 1000,
      }),
    revoke: (body) => api.json("/certificates/revoke", { method: "POST", body }),
    connect({ certificate: cert, key }, { protocol = "mqtts", ...options } = {}) {
      const port = api.admin.broker.listeners.find(({ name }) => name === protocol)?.port ?? 0;
      const own = { protocol, ca: serverCa.certificate.toString(), cert, key: key ?? "" };
      return MqttJs.connected({ host: "127.0.0.1", port }, 5, { ...own, ...options });
    },
  };
}
