import { execFileSync } from "node:child_process";
import { type DisposableTempDir, mkdtempDisposableSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** Extracts a commit into a temporary directory. */
export function checkOut(commit: string): DisposableTempDir {
  const folder = mkdtempDisposableSync(join(tmpdir(), "akasa-release-"));
  extractCommit(commit, folder.path);
  return folder;
}

/** Extracts a commit into an empty directory, where it uses the `node_modules` of this checkout. */
export function extractCommit(commit: string, folder: string): void {
  const archive = join(folder, "source.tar");
  execFileSync("git", ["archive", "--output", archive, commit], { cwd: root });
  execFileSync("tar", ["-xf", archive], { cwd: folder });
  rmSync(archive);
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
}
