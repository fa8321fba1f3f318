// Estimates how long all users of a password file need to log in after a restart.

import { hashBytes, type PasswordHashing, type StoredHashing } from "../password-entry.ts";
import { hashPassword } from "../password-hash.ts";
import type { HashingCount } from "../password-users.ts";
import { nominalMilliseconds } from "./hash-cost.ts";

/** The time until one client for each user is connected again. */
export interface ReconnectEstimate {
  readonly users: number;
  /** Users whose check takes more than a millisecond. */
  readonly slowUsers: number;
  readonly seconds: number;
}

/** Accepting a connection and opening its session. */
const connectMilliseconds = 0.1;

/** Below this total, measuring the machine would cost more than the precision is worth. */
const measuredAboveMilliseconds = 1000;

/** @param concurrency the number of hashes that run in parallel */
export function estimateReconnect(counts: Iterable<HashingCount>, concurrency: number): ReconnectEstimate {
  let [users, slowUsers, hashMilliseconds] = [0, 0, 0];
  for (const { hashing, count } of counts) {
    const total = count * nominalOf(hashing);
    users += count;
    if (nominalOf(hashing) > 1) slowUsers += count;
    hashMilliseconds += total > measuredAboveMilliseconds ? total * slowdownFor(hashing) : total;
  }
  const milliseconds = users * connectMilliseconds + hashMilliseconds / Math.max(1, Math.min(concurrency, slowUsers));
  return { users, slowUsers, seconds: Math.ceil(milliseconds / 1000) };
}

function nominalOf(hashing: StoredHashing): number {
  return nominalMilliseconds({
    hashing,
    hash: Buffer.alloc(hashing.kind === "bcrypt" || hashing.kind === "emqx" ? 32 : hashBytes(hashing)),
  });
}

/** Compares this machine with the nominal cost, using a hash of about 10 ms. CPU time is independent of other load. */
function slowdownFor(hashing: StoredHashing): number {
  const probe = probeFor(hashing);
  const before = process.threadCpuUsage();
  hashPassword(Buffer.from("probe"), probe);
  const { user, system } = process.threadCpuUsage(before);
  return (user + system) / 1000 / nominalOf(probe) || 1;
}

function probeFor(hashing: StoredHashing): PasswordHashing {
  if (hashing.kind === "pbkdf2") return { ...hashing, iterations: 20_000 };
  if (hashing.kind === "argon2id") return { ...hashing, kibibytes: 4096, passes: 4, parallelization: 1 };
  return { kind: "scrypt", cost: 2048, blockSize: 8, parallelization: 3 };
}
