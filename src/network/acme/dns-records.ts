// The challenge dns-01: the operator's command creates and removes the TXT records.

import { spawn } from "node:child_process";
import { type Clock, type Logger, systemReason } from "../../foundation/base/mod.ts";
import type { AcmeConfig } from "../../foundation/config/mod.ts";
import type { Challenge } from "./acme-state.ts";
import { delay } from "./delay.ts";

const commandMilliseconds = 300_000;
/** The time that the removal of the records may add to a shutdown. */
const cleanupAtStopMilliseconds = 5000;

interface DnsOptions {
  readonly config: AcmeConfig;
  readonly signal: AbortSignal;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Runs `validate` while the records exist. Commands run one at a time, because a name and its wildcard share a record
 * name. Every record is removed afterwards, even if its creation failed halfway.
 */
export async function withDnsRecords<Result>(
  challenges: readonly Challenge[],
  options: DnsOptions,
  validate: () => Promise<Result>,
): Promise<Result> {
  const { config, clock, signal, logger } = options;
  const attempted: Challenge[] = [];
  try {
    for (const challenge of challenges) {
      signal.throwIfAborted();
      attempted.push(challenge);
      await runCommand("present", challenge, options);
    }
    await delay(clock, config.dns_wait_seconds * 1000, signal);
    return await validate();
  } finally {
    const late = new AbortController();
    const limit = (): void => void clock.after(cleanupAtStopMilliseconds, () => late.abort());
    if (signal.aborted) limit();
    else signal.addEventListener("abort", limit);
    for (const challenge of attempted) {
      await runCommand("cleanup", challenge, { ...options, signal: late.signal }).catch((error: unknown) => {
        logger.warn("ACME: a TXT record was not removed", { domain: challenge.domain, reason: String(error) });
      });
    }
  }
}

/** The arguments and the output may contain secrets, so errors quote neither. */
function runCommand(action: "present" | "cleanup", challenge: Challenge, options: DnsOptions): Promise<void> {
  const { config, clock, signal } = options;
  const [program = "", ...given] = config.dns_command;
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const fail = (problem: string): void => reject(new Error(`acme.dns_command (${action}) ${problem}`));
  const args = [...given, action, `_acme-challenge.${challenge.domain}.`, challenge.response];
  const child = spawn(program, args, { stdio: ["ignore", "ignore", "inherit"], signal, killSignal: "SIGKILL" });
  const timer = clock.after(commandMilliseconds, () => {
    fail(`did not exit within ${commandMilliseconds / 1000} s`);
    child.kill("SIGKILL");
  });
  child.on("error", (error) => fail(`cannot be run: ${systemReason(error)}`));
  child.on("exit", (code, killedBy) => (code === 0 ? resolve() : fail(`exited with ${code ?? killedBy}`)));
  return promise.finally(() => timer.cancel());
}
