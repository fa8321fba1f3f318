import { execFileSync, spawnSync } from "node:child_process";
import { closeSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { SkipTest } from "./skip-test.ts";
import { temporaryFolder } from "./temporary-folder.ts";

/** A test that is skipped where no disk can be mounted. */
export function diskTest(name: string, body: () => Promise<void>): void {
  void test(name, (context) =>
    body().catch((error: unknown) => {
      if (!(error instanceof SkipTest)) throw error;
      context.skip(error.message);
    }),
  );
}

/** A file system of a few megabytes, which a test can fill. Throws SkipTest for who is not root. */
export class SmallDisk implements Disposable {
  readonly path: string = temporaryFolder("disk");

  constructor(megabytes: number) {
    const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", `size=${megabytes}m`, "tmpfs", this.path]);
    if (mounted.status === 0) return;
    rmSync(this.path, { recursive: true });
    throw new SkipTest("only root can mount a small file system");
  }

  get #filler(): string {
    return join(this.path, "filler");
  }

  /** Takes all room that is left. */
  fill(): void {
    fillDisk(this.#filler);
  }

  /** Gives that room back. */
  free(): void {
    rmSync(this.#filler, { force: true });
  }

  [Symbol.dispose](): void {
    execFileSync("umount", ["-l", this.path]);
    rmSync(this.path, { recursive: true });
  }
}

/** Takes all room that a disk has, with this file. */
export function fillDisk(file: string): void {
  const filler = openSync(file, "w");
  const bytes = Buffer.alloc(1 << 20);
  try {
    // The last one but one writes as much as there is room for.
    for (;;) writeSync(filler, bytes);
  } catch (error) {
    if (!(error instanceof Error && "code" in error && error.code === "ENOSPC")) throw error;
  } finally {
    closeSync(filler);
  }
}
