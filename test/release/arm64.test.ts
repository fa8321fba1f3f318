// The packages for a Raspberry Pi, built on this machine and run under QEMU's user-mode emulation.
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { join } from "node:path";
import { run } from "../kit/mod.ts";
import { scenario } from "../system/kit/scenario.ts";
import { UserFolder } from "../system/kit/user-folder.ts";
import { installationIn, servesFirstDevice } from "./first-device.ts";
import { needs } from "./needed-programs.ts";
import { builtOnce, released, succeed, withBuild } from "./released.ts";

/** The processor of a Raspberry Pi 4. */
const qemu = ["qemu-aarch64", "-cpu", "cortex-a72", "-L", "/usr/aarch64-linux-gnu"];

function forArm64(pattern: RegExp): Promise<string> {
  needs("g++-aarch64-linux-gnu", "qemu-user");
  // Zig would first compile its C++ library, for two minutes. The tag workflow tests the addon that Zig has built.
  process.env["CXX_LINUX_ARM64_GLIBC"] = "aarch64-linux-gnu-g++";
  return released(pattern, "arm64");
}

/** The application directory of the Debian package. */
async function unpackedPackage(): Promise<string> {
  const file = await forArm64(/_arm64\.deb$/);
  assert.equal(await succeed("dpkg-deb", "--field", file, "Architecture"), "arm64");
  const root = await builtOnce("arm64-unpacked", (folder) => succeed("dpkg-deb", "--extract", file, folder));
  return join(root, "usr/lib/akasa");
}

scenario(
  "the executable for arm64 takes over the data and the device of a broker on this machine",
  async () => {
    const executable = await forArm64(/^akasa-linux-arm64$/);
    using folder = new UserFolder();
    const env = ["-i", "-C", folder.path, `HOME=${folder.path}`];
    const installation = installationIn(folder);
    // Only the second broker is emulated, because an emulated start is slow.
    let { start } = installation;
    await servesFirstDevice({ ...installation, start: () => start() }, () => {
      start = () => run("env", [...env, ...qemu, executable, "start", "--config", "akasa.yaml"], withBuild);
      return Promise.resolve();
    });
  },
  withBuild,
);

scenario(
  "the Debian package for arm64 runs, and loads all of its addons",
  async () => {
    const application = await unpackedPackage();
    const node = ["-C", application, ...qemu, "./node"];
    assert.match(await succeed("env", ...node, "bin/akasa.js", "--version"), /\d+\.\d+\.\d+/);
    const addons = ["classic-level", "@node-rs/crc32", "./native/prebuilt/linux-arm64-glibc.node"];
    const required = addons.map((addon) => `--require=${addon}`);
    assert.equal(await succeed("env", ...node, ...required, "--print", "process.arch"), "arm64");
  },
  withBuild,
);

scenario(
  "the programs for arm64 fit the 16 KiB memory pages of a Raspberry Pi 5",
  async () => {
    const inPackage = globSync(join(await unpackedPackage(), "{node,**/*.node}"));
    for (const file of [await forArm64(/^akasa-linux-arm64$/), ...inPackage]) {
      const headers = await succeed("readelf", "--file-header", "--segments", "--wide", file);
      assert.match(headers, /AArch64[^]*LOAD/, file);
      let [firstFreePage, previous] = [0, ""];
      for (const [line, ...fields] of headers.matchAll(/^ +LOAD +(\S+) +(\S+) +\S+ +(\S+) +(\S+) (...)/gm)) {
        const [offset = NaN, address = NaN, stored, size = NaN] = fields.map((field) => Number(field) / 16_384);
        assert.ok(Number.isInteger(address - offset), `${file}: ${line}`);
        // Segments can share a page only if they map the same bytes of the file, with the same permissions.
        const mapping = `${address - offset} ${fields[4]}`;
        if (address < firstFreePage) assert.equal(mapping, previous, `${file}: ${line}`);
        [firstFreePage, previous] = [Math.ceil(address + size), stored === size ? mapping : "zero-filled"];
      }
    }
  },
  withBuild,
);
