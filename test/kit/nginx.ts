import { existsSync, writeFileSync } from "node:fs";
import { userInfo } from "node:os";
import { join } from "node:path";
import { freePort } from "./free-ports.ts";
import { ServerProcess } from "./server-process.ts";
import { SkipTest } from "./skip-test.ts";
import { temporaryFolder } from "./temporary-folder.ts";

const program = "/usr/sbin/nginx";

/** Starts Debian's nginx on a free loopback port with these `location` blocks. Throws SkipTest without nginx. */
export async function startNginx(locations: string): Promise<{ readonly port: number } & AsyncDisposable> {
  if (!existsSync(program)) throw new SkipTest(`${program} is not installed (Debian package nginx)`);
  const folder = temporaryFolder("nginx");
  const port = await freePort();
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${folder};`);
  const server = `server { listen 127.0.0.1:${port}; ${locations} }`;
  const main = `daemon off; master_process off; user ${userInfo().username}; pid ${folder}/pid; events {}`;
  const file = join(folder, "nginx.conf");
  writeFileSync(file, `${main} http { access_log off; ${paths.join(" ")} ${server} }`);
  const process = new ServerProcess({ program, argv: ["-e", "stderr", "-c", file], ready: port });
  await process.run();
  return { port, [Symbol.asyncDispose]: () => process.kill() };
}
