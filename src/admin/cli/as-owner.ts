import { statSync } from "node:fs";

/**
 * If root changes another user's data directory, acts as that user. The broker can then read the new files, and a
 * link in the directory cannot redirect a write of root.
 */
export async function asOwnerOf<Result>(directory: string, run: () => Result | Promise<Result>): Promise<Result> {
  const owner = statSync(directory, { throwIfNoEntry: false });
  if (process.geteuid?.() !== 0 || owner === undefined || owner.uid === 0) return run();
  const group = process.getegid?.() ?? 0;
  process.setegid?.(owner.gid);
  process.seteuid?.(owner.uid);
  try {
    return await run();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(group);
  }
}
