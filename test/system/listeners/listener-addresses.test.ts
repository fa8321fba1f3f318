import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { akasaMain } from "../../kit/akasa-main.ts";
import { run, SkipTest, temporaryFolder } from "../../kit/mod.ts";
import { scenario } from "../kit/scenario.ts";

scenario("listeners on localhost are reached at 127.0.0.1, even if that name is an address of IPv6 first", async () => {
  if (spawnSync("unshare", ["--mount", "true"]).status !== 0) throw new SkipTest("unshare --mount is not allowed here");
  const folder = temporaryFolder("localhost");
  const [hosts, config] = [join(folder, "hosts"), join(folder, "akasa.yaml")];
  // As Debian has it.
  writeFileSync(hosts, "127.0.0.1 localhost\n::1 localhost ip6-localhost\n");
  const names = ["mqtt", "ws", "http"];
  const listeners = names.map((name) => `  ${name}: { addr: "localhost:0" }\n`).join("");
  writeFileSync(config, `listeners:\n${listeners}durability: memory\n`);
  const script = 'mount --bind "$0" /etc/hosts && exec "$@"';
  const words = ["--mount", "sh", "-c", script, hosts, process.execPath, akasaMain, "start", "--config", config];
  await using broker = run("unshare", words);
  for (const name of names)
    assert.match(await broker.line(new RegExp(`listener=${name} `)), /address=127\.0\.0\.1:\d+/);
});

/** Refuses sockets of IPv6, as Linux does where it was started without. */
const withoutIpv6 = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/socket.h>
int socket(int domain, int type, int protocol) {
  if (domain == AF_INET6) { errno = EAFNOSUPPORT; return -1; }
  int (*next)(int, int, int) = dlsym(RTLD_NEXT, "socket");
  return next(domain, type, protocol);
}`;

scenario("listeners on every address serve IPv4 clients on a machine without IPv6", async () => {
  const folder = temporaryFolder("without-ipv6");
  const [library, config] = [join(folder, "library.so"), join(folder, "akasa.yaml")];
  const words = ["-x", "c", "-shared", "-fPIC", "-o", library, "-", "-ldl"];
  if (spawnSync("gcc", words, { input: withoutIpv6 }).status !== 0) throw new SkipTest("there is no C compiler (gcc)");
  writeFileSync(
    config,
    'listeners: { mqtt: { addr: "[::]:0" }, ws: { addr: "[::]:0" }, http: { addr: "[::]:0" } }\n' +
      "auth: { enable: false }\ndurability: memory\n",
  );
  const start = [`LD_PRELOAD=${library}`, process.execPath, akasaMain, "start", "--config", config];
  await using broker = run("/usr/bin/env", start);
  for (const name of ["mqtt", "ws", "http"])
    assert.match(await broker.line(new RegExp(`listener=${name} `)), /=0\.0\.0\.0:\d+/);
});
