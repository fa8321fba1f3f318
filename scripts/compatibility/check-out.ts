import { execFileSync } from "node:child_process";
import { type DisposableTempDir, mkdtempDisposableSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** Extracts a commit into a temporary directory, where it uses the `node_modules` of this checkout. */
export function checkOut(commit: string): DisposableTempDir {
  const folder = mkdtempDisposableSync(join(tmpdir(), "akasa-release-"));
  const archive = join(folder.path, "source.tar");
  execFileSync("git", ["archive", "--output", archive, commit], { cwd: root });
  execFileSync("tar", ["-xf", archive], { cwd: folder.path });
  symlinkSync(join(root, "node_modules"), join(folder.path, "node_modules"));
  return folder;
}
