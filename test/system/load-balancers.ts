// Runs Debian's HAProxy and nginx with the configurations in packaging/load-balancers.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import type { MachineSite } from "../kit/cluster-machines.ts";
import { freePort, SkipTest, temporaryFolder } from "../kit/mod.ts";
import { ServerProcess } from "../kit/server-process.ts";

const streamModule = "/usr/lib/nginx/modules/ngx_stream_module.so";

/** A running load balancer. */
export interface LoadBalancer extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
}

/**
 * Starts a load balancer for the first three machines.
 * @param httpPorts the ports of HAProxy's health checks. Without them, it has plain TCP checks and no redispatch.
 * @throws SkipTest if the program is not installed
 */
export async function startLoadBalancer(
  name: "haproxy" | "nginx",
  { machines }: MachineSite,
  httpPorts: readonly number[] | null = null,
): Promise<LoadBalancer> {
  const program = `/usr/sbin/${name}`;
  const missing = [program, ...(name === "nginx" ? [streamModule] : [])].find((path) => !existsSync(path));
  if (missing !== undefined) throw new SkipTest(`${missing} is not installed`);
  const [folder, port] = [temporaryFolder(name), await freePort()];
  const fileName = name === "nginx" ? "nginx.conf" : "haproxy.cfg";
  const shipped = readFileSync(new URL(`../../packaging/load-balancers/${fileName}`, import.meta.url), "utf8")
    .replace(/(bind|listen) :?1883/, `$1 127.0.0.1:${port}`)
    .replaceAll(/mqtt-(\d)\.example\.com:1883(?: port 8881)?/g, (_, number: string) => {
      const node = Number(number) - 1;
      return `${machines[node]?.mqtt}${httpPorts === null ? "" : ` port ${httpPorts[node]}`}`;
    });
  const file = join(folder, fileName);
  const main = `load_module ${streamModule}; daemon off; master_process off; user ${userInfo().username};`;
  if (name === "nginx") writeFileSync(file, `${main} pid ${folder}/pid; events {}\n${shipped}`);
  else writeFileSync(file, httpPorts === null ? shipped.replaceAll(/ option .*/g, "") : shipped);
  const argv = name === "nginx" ? ["-e", "stderr", "-c", file] : ["-db", "-f", file];
  const server = new ServerProcess({ program, argv, ready: port });
  await server.run();
  return { host: "127.0.0.1", port, [Symbol.asyncDispose]: () => server.kill() };
}
