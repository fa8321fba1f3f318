import { chmodSync, lstatSync, rmSync } from "node:fs";
import { connect } from "node:net";

/**
 * Removes a Unix socket file left by a killed process. The file is removed only if it is a socket and connecting to it
 * is refused.
 */
export async function removeStaleSocket(path: string): Promise<void> {
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() !== true) return;
  if (await isRefused(path)) rmSync(path, { force: true });
}

/** Sets the permissions of a socket file. */
export function setSocketMode(path: string, mode: number): void {
  chmodSync(path, mode);
}

function isRefused(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const settle = (refused: boolean) => (): void => {
      socket.destroy();
      resolve(refused);
    };
    socket.once("connect", settle(false));
    socket.once("error", (error: NodeJS.ErrnoException) => settle(error.code === "ECONNREFUSED")());
  });
}
