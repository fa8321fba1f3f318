// What the first node and a joining node have in common.

import { once } from "node:events";
import { mkdirSync } from "node:fs";
import { createServer } from "node:net";
import { dirname } from "node:path";
import { cannotListen, replaceFile, shellWord } from "../../../foundation/base/mod.ts";
import { installed, parseNodeAddress } from "../../../foundation/config/mod.ts";
import { joinAddressOf } from "../../http/mod.ts";

/**
 * Checks that this machine can listen on the four ports of a node.
 * @param bindAddress the value of `cluster.bind_address`
 * @throws AkasaError `usage`, `address_in_use` and others
 */
export async function checkNodePorts(node: string, bindAddress: unknown): Promise<void> {
  const last = joinAddressOf(node);
  const host = typeof bindAddress === "string" ? bindAddress : last.host;
  for (let port = parseNodeAddress(node)?.port ?? last.port; port <= last.port; port++) {
    const server = createServer((socket) => socket.destroy());
    await once(server.listen({ host, port }), "listening").catch((cause: NodeJS.ErrnoException) => {
      throw cannotListen(cause.code ?? cause.message, `${host}:${port}`, { key: "--node", cause });
    });
    await once(server.close(), "close");
  }
}

/** Writes a file atomically, and creates its folder. A new file is readable only by its owner. */
export function saveFile(path: string, content: string | Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  replaceFile({ path, content: Buffer.from(content), expected: null });
}

/** Returns the command that starts the node. */
export function startCommand(configFile: string): string {
  return configFile === installed.file ? "sudo systemctl start akasa" : `akasa start --config ${shellWord(configFile)}`;
}
