// Runs Debian's HAProxy and nginx with the configurations in packaging/load-balancers.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import type { MachineSite } from "../../kit/cluster-machines.ts";
import { freePort, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { ServerProcess } from "../../kit/server-process.ts";

const streamModule = "/usr/lib/nginx/modules/ngx_stream_module.so";

/** A running load balancer. */
export interface LoadBalancer extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
}

/** Where a load balancer finds a node. */
export interface BalancedNode {
  /** `host:port` */
  readonly mqtt: string;
  /** The port of HAProxy's health check. Default: the MQTT port. */
  readonly httpPort?: number | undefined;
}

/**
 * Starts a load balancer for the first three machines, whose listeners have neither TLS nor the PROXY protocol.
 * @param httpPorts the ports of HAProxy's health checks. Without them, it has plain TCP checks and no redispatch.
 * @throws SkipTest if the program is not installed
 */
export function startLoadBalancer(
  name: "haproxy" | "nginx",
  { machines }: MachineSite,
  httpPorts: readonly number[] | null = null,
): Promise<LoadBalancer> {
  const nodes = machines.map(({ mqtt }, node) => ({ mqtt, httpPort: httpPorts?.[node] }));
  return startShippedBalancer(name, nodes, (text) => {
    const plain = text.replaceAll(/^ *(default-server (check-ssl|send-proxy)|proxy_protocol).*/gm, "");
    return httpPorts === null ? plain.replaceAll(/ option .*/g, "") : plain;
  });
}

/**
 * Starts a load balancer for three nodes. Only the addresses differ from the shipped file, unless `edit` changes it.
 * @throws SkipTest if the program is not installed
 */
export async function startShippedBalancer(
  name: "haproxy" | "nginx",
  nodes: readonly BalancedNode[],
  edit: (text: string) => string = (text) => text,
): Promise<LoadBalancer> {
  const program = `/usr/sbin/${name}`;
  const missing = [program, ...(name === "nginx" ? [streamModule] : [])].find((path) => !existsSync(path));
  if (missing !== undefined) throw new SkipTest(`${missing} is not installed`);
  const [folder, port] = [temporaryFolder(name), await freePort()];
  const fileName = name === "nginx" ? "nginx.conf" : "haproxy.cfg";
  const shipped = readFileSync(new URL(`../../../packaging/load-balancers/${fileName}`, import.meta.url), "utf8")
    .replace(/(bind|listen) :?8883/, `$1 127.0.0.1:${port}`)
    .replaceAll(/mqtt-(\d)\.example\.com:8883(?: port 8881)?/g, (_, number: string) => {
      const node = nodes[Number(number) - 1];
      return `${node?.mqtt}${node?.httpPort === undefined ? "" : ` port ${node.httpPort}`}`;
    });
  const file = join(folder, fileName);
  const main = `load_module ${streamModule}; daemon off; master_process off; user ${userInfo().username};`;
  if (name === "nginx") writeFileSync(file, `${main} pid ${folder}/pid; events {}\n${edit(shipped)}`);
  else writeFileSync(file, edit(shipped));
  const argv = name === "nginx" ? ["-e", "stderr", "-c", file] : ["-db", "-f", file];
  // A name that is not in /etc/hosts fails without a DNS query.
  const options = { env: { ...process.env, RES_OPTIONS: "attempts:0" } };
  const server = new ServerProcess({ program, argv, ready: port, options });
  await server.run();
  return { host: "127.0.0.1", port, [Symbol.asyncDispose]: () => server.kill() };
}
