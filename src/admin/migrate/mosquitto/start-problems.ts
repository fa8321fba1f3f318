/** Finds what would keep the imported configuration from starting on this machine. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { createServer } from "node:net";
import { dirname } from "node:path";

import { AkasaError, silentLogger, systemReason } from "../../../foundation/base/mod.ts";
import {
  boundAddresses,
  clientListeners,
  type Config,
  installed,
  parseListenerAddress,
} from "../../../foundation/config/mod.ts";

/** Checks the files and the addresses, but not the ports, because mosquitto may still be using them. */
export async function startProblems(config: Config): Promise<string[]> {
  // Loaded on demand, so that `akasa --help` does not load the broker.
  const { problemsInFiles } = await import("../../../server/broker/mod.ts");
  // A bridge that cannot connect does not keep the broker from starting.
  const problems = (await problemsInFiles({ ...config, flows_dir: null }, silentLogger)).map(({ message }) => message);
  return [...problems, ...(await addressProblems(config))];
}

/** Checks that this machine has the addresses and interfaces of the listeners. */
export async function addressProblems(config: Config): Promise<string[]> {
  const problems: string[] = [];
  for (const { name, settings } of clientListeners(config.listeners)) {
    const problem = await addressProblem(settings.addr, settings.interface);
    if (problem !== null) problems.push(`listener ${name}: ${problem}`);
  }
  return problems;
}

async function addressProblem(addr: string, interfaceName: string | null): Promise<string | null> {
  const address = parseListenerAddress(addr);
  if (address === null) return null;
  if (address.kind === "unix") {
    // systemd creates the directory of the service when the service starts.
    const folder = dirname(address.path);
    return folder === installed.runtimeDirectory || existsSync(folder)
      ? null
      : `the directory of ${address.path} does not exist`;
  }
  try {
    boundAddresses(address, interfaceName);
  } catch (error) {
    if (error instanceof AkasaError) return error.message;
    throw error;
  }
  if (interfaceName !== null || address.host === "::" || address.host === "0.0.0.0") return null;
  const { ipOf } = await import("../../../network/transport/mod.ts");
  const host = await ipOf(address.host);
  if (host === null) return `${address.host} is neither a known host nor a network interface`;
  const server = createServer();
  try {
    await once(server.listen(0, host), "listening");
    return null;
  } catch (error) {
    return `cannot listen on ${address.host}: ${systemReason(error)}`;
  } finally {
    server.close();
  }
}
