import type { WorkerOptions } from "node:worker_threads";

import { threadProgram } from "../../../foundation/async/mod.ts";
import { RuleThread } from "../thread/rule-thread.ts";
import type { LiveGuestOptions } from "./live-guest.ts";
import type { ModuleVersion } from "./read-module.ts";

/** The `workerData` of a module's thread. */
export interface GuestThreadData {
  readonly options: LiveGuestOptions;
  /** Null if the thread must read the module. */
  readonly version: ModuleVersion | null;
}

const program = threadProgram("guest-thread", import.meta.url);

/** Returns the thread for a validated module. After a crash, the next thread reads the file again. */
export function threadGuest(options: LiveGuestOptions, validated: ModuleVersion): RuleThread {
  let version: ModuleVersion | null = validated;
  const workerOptions = (): WorkerOptions => {
    const workerData: GuestThreadData = { options, version };
    const image = version?.image ?? null;
    version = null;
    return { workerData, transferList: image === null ? [] : [image.blocks.buffer as ArrayBuffer] };
  };
  const { digest, dataDigest } = validated;
  return new RuleThread({ program, file: options.file, digest, dataDigest, workerOptions });
}
