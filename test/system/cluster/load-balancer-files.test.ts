// The shipped files of the load balancers, in front of a broker from `akasa init`.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { mosquittoPub } from "../../kit/mod.ts";
import { onLoopback } from "../listeners/acme-init.ts";
import { eventually } from "./cluster-processes.ts";
import { startShippedBalancer } from "./load-balancers.ts";
import { scenario } from "../kit/scenario.ts";
import { UserFolder } from "../kit/user-folder.ts";

for (const name of ["haproxy", "nginx"] as const) {
  scenario(
    `behind ${name}, a device with a wrong password bans only its own address`,
    async () => {
      using folder = new UserFolder();
      const created = await folder.akasa("init", "--json", "--user", "pump", ...onLoopback, "--mqtts-port", "0");
      const { caFile, user } = JSON.parse(created) as { caFile: string; user: { password: string } };
      const file = join(folder.path, "akasa.yaml");
      const proxied = "  mqtts:\n    proxy_mode: Normal\n    trusted_proxies: [127.0.0.1]\n";
      const written = readFileSync(file, "utf8").replace("  mqtts:\n", proxied);
      writeFileSync(file, `${written}max_failed_logins_per_address: 3\n`);
      await using broker = await folder.start(["--config", "akasa.yaml"], []);
      const port = await broker.portOf("mqtts");
      const node = { mqtt: `127.0.0.1:${port}` };
      const checked = { ...node, httpPort: await broker.portOf("http") };
      const nodes = name === "nginx" ? [node, node, node] : [checked, checked, { mqtt: "mqtt-3.invalid:8883" }];
      await using balancer = await startShippedBalancer(name, nodes);
      const publish = async (from: string, password: string): Promise<number | null> => {
        const target = ["-h", "127.0.0.1", "-p", `${balancer.port}`, "--cafile", caFile, "-A", from];
        const message = ["-u", "pump", "-P", password, "-t", "t", "-m", "m", "-q", "1"];
        return (await mosquittoPub([...target, ...message]).finished).exitCode;
      };
      await eventually(async () => assert.equal(await publish("127.0.0.2", user.password), 0));
      for (let count = 0; count < 4; count++) assert.notEqual(await publish("127.0.0.2", "wrong"), 0);
      assert.notEqual(await publish("127.0.0.2", user.password), 0);

      // The banned device cannot claim another address, neither at the node nor through the balancer.
      for (const [to, refusal] of [
        [port, /127\.0\.0\.2.*untrusted_proxy/],
        [balancer.port, /refused before MQTT.*127\.0\.0\.2.*reason="?tls/],
      ] as const) {
        const socket = connect({ host: "127.0.0.1", port: to, localAddress: "127.0.0.2" });
        socket.write("PROXY TCP4 127.0.0.3 127.0.0.1 1000 8883\r\n");
        await text(socket).catch(() => "");
        await broker.program.line(refusal);
      }
      await eventually(async () => assert.equal(await publish("127.0.0.3", user.password), 0));
    },
    { within: 300_000 },
  );
}
