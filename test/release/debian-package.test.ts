// Installs the package in a minimal Debian without a running systemd. extended/ has the test with systemd.
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { copyFileSync, existsSync, globSync, readFileSync, readlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { etcdName, etcdReleases } from "../../scripts/release/etcd-programs.ts";
import { temporaryFolder } from "../kit/mod.ts";
import { scenario } from "../system/kit/scenario.ts";
import { type Installation, servesFirstDevice } from "./first-device.ts";
import { IsolatedRoot } from "./isolated-root.ts";
import { previousPackage } from "./previous-package.ts";
import { builtOnce, debianBase, outputOf, released, succeed, withBuild } from "./released.ts";

/** A Debian that has only the dependencies that the package declares. */
async function newDebian(): Promise<IsolatedRoot> {
  const [base, file] = await Promise.all([debianBase(), released(/\.deb$/)]);
  const depends = await succeed("dpkg-deb", "--field", file, "Depends");
  const prepare = async (folder: string): Promise<void> => {
    await succeed("tar", "-xf", base, "-C", folder, "--numeric-owner");
    for (const path of ["/etc/hosts", "/etc/resolv.conf"]) copyFileSync(path, join(folder, path));
    const apt = [folder, "env", "-u", "TMPDIR", "apt-get", "--yes", "--no-install-recommends"];
    await succeed("chroot", ...apt, "update");
    await succeed("chroot", ...apt, "satisfy", depends);
  };
  const prepared = await builtOnce(`with-${hash("sha256", depends).slice(0, 12)}`, prepare, dirname(base));
  const folder = temporaryFolder("debian");
  await succeed("cp", "--archive", `${prepared}/.`, folder);
  return IsolatedRoot.open(folder);
}

function install(debian: IsolatedRoot, file: string): Promise<string> {
  copyFileSync(file, join(debian.folder, "package.deb"));
  return outputOf(debian.spawn(["dpkg", "--force-unsafe-io", "--force-confold", "--install", "/package.deb"]));
}

/** Starts the broker with the command, the user and the directory of the installed unit. */
function serviceOf(debian: IsolatedRoot): Installation {
  const setting = (key: string): string => {
    const unit = readFileSync(join(debian.folder, "lib/systemd/system/akasa.service"), "utf8");
    return new RegExp(`^${key}=(.*)`, "m").exec(unit)?.[1] ?? assert.fail(key);
  };
  return {
    host: debian,
    init: (flags) => debian.spawn(["akasa", "init", "--service", ...flags]),
    start: () =>
      debian.spawn(setting("ExecStart").split(" "), {
        user: `${setting("User")}:${setting("Group")}`,
        directory: setting("WorkingDirectory"),
      }),
  };
}

function etcdVersions(debian: IsolatedRoot): Promise<string[]> {
  const programs = globSync("usr/lib/akasa/etcd-3.+([0-9])", { cwd: debian.folder }).toSorted();
  return Promise.all(programs.map((program) => outputOf(debian.spawn([`/${program}`, "--version"]))));
}

scenario(
  "an upgrade from the last release keeps the configuration, the users and the queued messages",
  async () => {
    // The first build installs the compiler. The next steps use one core each, so they run concurrently.
    await released(/\.deb$/);
    const [previous] = await Promise.all([
      previousPackage(),
      debianBase().then(() => released(/\.deb$/, "without-go")),
    ]);
    await using debian = await newDebian();
    await install(debian, previous);
    await servesFirstDevice(serviceOf(debian), async () => install(debian, await released(/\.deb$/)));
    const owned = await outputOf(debian.spawn(["dpkg", "--listfiles", "akasa"]));
    for (const release of etcdReleases) assert.ok(owned.includes(`/usr/lib/akasa/${etcdName(release)}\n`), release);
    assert.equal(existsSync(join(debian.folder, "usr/lib/akasa/previous-etcd")), false);
  },
  withBuild,
);

scenario(
  "a Debian package that was built without Go enables its service, and serves a device",
  async () => {
    await using debian = await newDebian();
    await install(debian, await released(/\.deb$/, "without-go"));
    assert.deepEqual(await etcdVersions(debian), []);
    const link = join(debian.folder, "etc/systemd/system/multi-user.target.wants/akasa.service");
    assert.match(readlinkSync(link), /\/lib\/systemd\/system\/akasa\.service$/);
    await servesFirstDevice(serviceOf(debian));
    await purgeLeavesNothing(debian);
  },
  withBuild,
);

scenario(
  "upgrades to packages without etcd keep the installed etcd, until Akasa is removed",
  async () => {
    await using debian = await newDebian();
    await install(debian, await previousPackage());
    const before = await etcdVersions(debian);
    assert.equal(before.length, 3);
    // In the second upgrade, the programs belong to no package.
    for (const upgrade of ["first", "second"]) {
      await install(debian, await released(/\.deb$/, "without-go"));
      assert.deepEqual(await etcdVersions(debian), before, upgrade);
    }
    await purgeLeavesNothing(debian);
  },
  withBuild,
);

scenario(
  "beside an installed mosquitto, neither the installation nor an upgrade enables the service",
  async () => {
    await using debian = await newDebian();
    await outputOf(debian.spawn(["install", "-D", "/dev/null", "/lib/systemd/system/mosquitto.service"]));
    const file = await released(/\.deb$/, "without-go");
    assert.match(await install(debian, file), /akasa init --service --from-mosquitto/);
    await install(debian, file);
    assert.equal(await outputOf(debian.spawn(["find", "/etc", "-name", "akasa.service"])), "");
  },
  withBuild,
);

scenario(
  "the service starts from a backup that was restored with the commands of the guide",
  async () => {
    await using debian = await newDebian();
    await install(debian, await released(/\.deb$/, "without-go"));
    const guide = readFileSync(new URL("../../docs/guide/backup.md", import.meta.url), "utf8");
    const commands = /## Restore the Debian service.*?```sh\n(.*?)sudo systemctl/s.exec(guide)?.[1] ?? assert.fail();
    const script = [
      "akasa backup --complete /tmp/akasa.backup --config /etc/akasa/akasa.yaml",
      "rm -r /var/lib/akasa/*",
      commands.replaceAll("sudo ", ""),
    ].join("\n");
    await servesFirstDevice(serviceOf(debian), () =>
      outputOf(debian.spawn(["sh", "-ec", script], { directory: "/tmp" })),
    );
  },
  withBuild,
);

async function purgeLeavesNothing(debian: IsolatedRoot): Promise<void> {
  await outputOf(debian.spawn(["dpkg", "--purge", "akasa"]));
  assert.equal(await outputOf(debian.spawn(["find", "/etc", "/usr", "/var", "-path", "*akasa*"])), "");
}
