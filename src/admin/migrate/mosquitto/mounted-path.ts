import { existsSync } from "node:fs";
import { join } from "node:path";

/** The parent of the `config` and `data` directories in mosquitto's container image. */
const imageFolder = "/mosquitto/";

/**
 * Maps a path inside mosquitto's container to this machine. Mounted directories are usually the configuration's
 * directory or its siblings. Returns the path unchanged if it exists here, or if no mounted copy is found.
 * @param folder the directory of the configuration
 */
export function mountedPath(path: string, folder: string): string {
  if (!path.startsWith(imageFolder) || existsSync(path)) return path;
  const inside = path.slice(imageFolder.length);
  const candidates = [join(folder, inside), join(folder, "..", inside)];
  if (inside.startsWith("config/")) candidates.unshift(join(folder, inside.slice("config/".length)));
  return candidates.find((candidate) => existsSync(candidate)) ?? path;
}
