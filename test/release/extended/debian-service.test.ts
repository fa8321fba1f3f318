import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { run, temporaryFolder } from "../../kit/mod.ts";
import { scenario } from "../../system/kit/scenario.ts";
import { System } from "./debian-system.ts";
import { needs } from "../needed-programs.ts";
import { released } from "../released.ts";

const minutes = 60_000;

/** The same package as an earlier version, to upgrade from, with another configuration. */
function earlierPackage(file: string, folder: string): string {
  const [tree, earlier] = [join(folder, "earlier"), join(folder, "earlier.deb")];
  execFileSync("dpkg-deb", ["--raw-extract", file, tree]);
  const control = join(tree, "DEBIAN/control");
  writeFileSync(control, readFileSync(control, "utf8").replace(/^Version: .*$/m, "Version: 0.0.1"));
  appendFileSync(join(tree, "etc/akasa/akasa.yaml"), "# A line that the next version has no more.\n");
  execFileSync("dpkg-deb", ["--root-owner-group", "-Znone", "--build", tree, earlier]);
  return earlier;
}

scenario(
  "the Debian package installs, serves, keeps configuration and data over an upgrade, and leaves nothing when purged",
  async () => {
    needs("podman");
    needs("mmdebstrap");
    const folder = temporaryFolder("release-deb");
    const file = await released(/\.deb$/);
    using system = await System.start(folder);
    system.put(earlierPackage(file, folder), "/earlier.deb");
    system.put(file, "/new.deb");

    system.run("dpkg", "--install", "/earlier.deb");
    assert.equal(system.run("systemctl", "is-enabled", "akasa"), "enabled");
    // It has started: the unit is ready when clients can connect.
    system.run("akasa", "pub", "-t", "kept", "-m", "over the upgrade", "-r", "-q", "1");
    system.run("sh", "-c", "echo 'max_connections: 123' >> /etc/akasa/akasa.yaml");
    system.run("systemctl", "reload", "akasa");

    const processBefore = system.run("systemctl", "show", "--property=MainPID", "akasa");

    // Both have changed the configuration. Without these words, which automatic upgrades use as well, dpkg would ask.
    system.run("dpkg", "--force-confdef", "--force-confold", "--install", "/new.deb");
    assert.match(system.run("dpkg-query", "--show", "akasa"), /^akasa\t(?!0\.0\.1$)/);
    assert.match(system.run("cat", "/etc/akasa/akasa.yaml"), /max_connections: 123$/);
    assert.equal(system.run("akasa", "sub", "-t", "kept", "-C", "1"), "over the upgrade");
    assert.notEqual(system.run("systemctl", "show", "--property=MainPID", "akasa"), processBefore);

    system.run("dpkg", "--purge", "akasa");
    assert.notEqual(system.run("sh", "-c", "systemctl is-active akasa || true"), "active");
    assert.equal(
      system.run("find", "/etc", "/usr", "/var", "-name", "*akasa*", "-not", "-path", "/var/lib/dpkg/*"),
      "",
    );
  },
  { within: 30 * minutes },
);

scenario(
  "lintian finds no errors in the Debian package",
  async () => {
    needs("lintian");
    const file = await released(/\.deb$/);
    const { output } = await run("lintian", ["--tag-display-limit=0", file], { within: 10 * minutes }).finished;
    assert.deepEqual(
      output.split("\n").filter((line) => line.startsWith("E:")),
      [],
    );
  },
  { within: 20 * minutes },
);
