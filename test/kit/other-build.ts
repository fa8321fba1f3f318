// Loaded first into a node under test: it tells the others what TEST_NODE_ABOUT has, as a build of another version or a
// process on another machine would. On "another machine" it listens at 127.0.0.2 where it is told 127.0.0.1.
import { readFileSync } from "node:fs";
import { registerHooks } from "node:module";
import { type ListenOptions, Server } from "node:net";

const about = process.env["TEST_NODE_ABOUT"] ?? "{}";

/** The start of the function, in the sources and in the build. */
const head = /function localNodeInfo\(.*\{$/m;

if (about !== "{}") {
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      if (!/\/node-info\.ts$|\/cluster-[\w-]+\.js$/.test(url)) return loaded;
      const override = `if (arguments.length === 1) return { ...localNodeInfo(clock, "unchanged"), ...${about} };`;
      return { ...loaded, source: readFileSync(new URL(url), "utf8").replace(head, `$& ${override}`) };
    },
  });
}

if ("machine" in (JSON.parse(about) as object)) {
  const listen = Reflect.get(Server.prototype, "listen") as (options: ListenOptions, ...more: unknown[]) => Server;
  Object.assign(Server.prototype, {
    listen(this: Server, options: ListenOptions, ...more: unknown[]): Server {
      return listen.call(this, { ...options, host: "127.0.0.2" }, ...more);
    },
  });
}
