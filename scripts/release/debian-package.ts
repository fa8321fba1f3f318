import { createHash } from "node:crypto";
import { chmodSync, cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { architectures, type BuildOptions } from "./build-options.ts";
import { completion, manualPage, readHelp } from "./command-pages.ts";
import type { NodeRuntime } from "./node-runtime.ts";
import { root, run, sourceTime, tell, version } from "./run.ts";

const packaging = join(root, "packaging/debian");

/**
 * Builds the Debian package from the application directory, and returns its file.
 * @param etcd the directory with the etcd programs; null for a package without etcd
 */
export function buildDebianPackage(
  options: BuildOptions,
  application: string,
  node: NodeRuntime,
  etcd: string | null,
): string {
  const { output, isQuick } = options;
  const architecture = architectures[options.architecture].debian;
  tell("Debian package");
  const tree = join(root, "node_modules/.cache/release/debian");
  rmSync(tree, { recursive: true, force: true });
  fillTree(tree, application, node);
  // Akasa finds etcd beside its Node.js.
  if (etcd !== null) cpSync(etcd, join(tree, "usr/lib/akasa"), { recursive: true });
  writeControl(tree, architecture);
  tidyModes(tree);
  const file = join(output, `akasa_${version()}_${architecture}.deb`);
  // Level 3 takes a third of the time of the default level, and the output is only a few percent larger.
  const words = ["--root-owner-group", ...(isQuick ? ["-Zgzip", "-z1"] : ["-Zxz", "-z3"]), "--build", tree, file];
  run("dpkg-deb", words, { env: { SOURCE_DATE_EPOCH: sourceTime() } });
  return file;
}

function fillTree(tree: string, source: string, node: NodeRuntime): void {
  const put = (path: string, content: string | Buffer): void => {
    mkdirSync(dirname(join(tree, path)), { recursive: true });
    writeFileSync(join(tree, path), content);
  };
  const take = (name: string, path: string): void => put(path, readFileSync(join(packaging, name)));
  const application = join(tree, "usr/lib/akasa");
  cpSync(source, application, { recursive: true });
  cpSync(node.program, join(application, "node"));
  take("akasa.sh", "usr/bin/akasa");
  take("akasa.service", "lib/systemd/system/akasa.service");
  take("akasa.yaml", "etc/akasa/akasa.yaml");
  // `akasa init --service` recognizes an unchanged configuration by this copy.
  take("akasa.yaml", "usr/share/akasa/akasa.yaml");
  take("../keepalived/keepalived.conf", "usr/share/akasa/keepalived.conf");
  take("logrotate", "etc/logrotate.d/akasa");
  take("copyright", "usr/share/doc/akasa/copyright");
  take("lintian-overrides", "usr/share/lintian/overrides/akasa");
  // Keep this outside the documentation directory, which container images exclude.
  put("usr/lib/akasa/node-license.gz", packed(readFileSync(node.license)));
  put("usr/share/doc/akasa/changelog.gz", packed(changelog()));
  const program = join(source, "dist/admin/cli/main.js");
  put("usr/share/man/man1/akasa.1.gz", packed(manualPage(readHelp())));
  put("usr/share/bash-completion/completions/akasa", completion("bash", program));
  put("usr/share/zsh/vendor-completions/_akasa", completion("zsh", program));
  put("usr/share/fish/vendor_completions.d/akasa.fish", completion("fish", program));
}

/** Omits the gzip timestamp, for reproducible builds. */
function packed(content: string | Buffer): Buffer {
  return gzipSync(content, { level: 9 });
}

function changelog(): string {
  const date = run("date", ["--utc", "--rfc-email", `--date=@${sourceTime()}`]).trim();
  const change = "  * Changes are listed in CHANGELOG.md of the sources.";
  return `akasa (${version()}) stable; urgency=medium\n\n${change}\n\n -- ${maintainer}  ${date}\n`;
}

const maintainer = "Akasa <akasa@localhost.localdomain>";

function writeControl(tree: string, architecture: string): void {
  const files = filesOf(tree).filter((file) => !file.startsWith("DEBIAN/"));
  const sizes = files.map((file) => Math.ceil(statSync(join(tree, file)).size / 1024));
  const control = {
    Package: "akasa",
    Version: version(),
    Architecture: architecture,
    Maintainer: maintainer,
    "Installed-Size": sizes.reduce((sum, size) => sum + size, 0),
    Depends: "adduser, libatomic1, libc6 (>= 2.28), libgcc-s1, libstdc++6",
    // A cluster that was created on etcd 3.4 needs that version until it is upgraded.
    Suggests: "curl, etcd-server, keepalived",
    Provides: "mqtt-broker",
    Section: "net",
    Priority: "optional",
    Description:
      "MQTT 3.1, 3.1.1 and 5.0 server\n Akasa carries messages between devices and programs. It keeps sessions,\n" +
      " queued and retained messages on disk, and brings the Node.js that it runs on.",
  };
  const folder = join(tree, "DEBIAN");
  mkdirSync(folder);
  const lines = Object.entries(control).map(([name, value]) => `${name}: ${value}\n`);
  writeFileSync(join(folder, "control"), lines.join(""));
  writeFileSync(join(folder, "conffiles"), "/etc/akasa/akasa.yaml\n/etc/logrotate.d/akasa\n");
  const sums = files.filter((file) => !file.startsWith("etc/")).map((file) => `${md5(join(tree, file))}  ${file}\n`);
  writeFileSync(join(folder, "md5sums"), sums.join(""));
  for (const name of ["preinst", "postinst", "prerm", "postrm"]) cpSync(join(packaging, name), join(folder, name));
}

function md5(file: string): string {
  return createHash("md5").update(readFileSync(file)).digest("hex");
}

function filesOf(folder: string): string[] {
  const entries = readdirSync(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  return files.map((file) => file.slice(folder.length + 1)).toSorted();
}

/** Normalizes file modes, regardless of the modes in the source clone. */
function tidyModes(tree: string): void {
  for (const entry of readdirSync(tree, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    const program = /\/(usr\/bin\/akasa|usr\/lib\/akasa\/(node|etcd-3\.\d+)|DEBIAN\/(pre|post)(inst|rm))$/.test(path);
    if (!entry.isSymbolicLink()) chmodSync(path, entry.isDirectory() || program ? 0o755 : 0o644);
  }
  chmodSync(tree, 0o755);
}
