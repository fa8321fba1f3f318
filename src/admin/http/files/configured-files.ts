import { AkasaError, type Clock } from "../../../foundation/base/mod.ts";
import type { Broker } from "../../../server/broker/mod.ts";
import type { Config } from "../../../foundation/config/mod.ts";
import type { ConfigControl } from "../config-control.ts";
import type { FileThread } from "./file-thread.ts";
import { Problem } from "../problem.ts";
import { registerSourcesOf } from "../register/register-sources.ts";
import type { Register } from "../register/remove-access.ts";
import { type SetupFeature, setupAdvice } from "../setup-advice.ts";

/** Dependencies of routes that read and change files. They can access only files that the configuration references. */
export interface ConfiguredFiles {
  readonly broker: Broker;
  /** Null if the embedding application has not provided the configuration. */
  readonly control: ConfigControl | null;
  readonly thread: Pick<FileThread, "call">;
  readonly clock: Clock;
}

/** @throws Problem if the configuration of the broker is not known */
export function configOf({ control }: Pick<ConfiguredFiles, "control">): Config {
  if (control === null) throw notConfigured("the embedding application has not provided its configuration");
  return control.current;
}

/** @throws Problem if the configuration of the broker is not known */
export function registerOf(files: ConfiguredFiles): Register {
  return { sources: registerSourcesOf(configOf(files)), files: files.thread };
}

export function notConfigured(detail: string): Problem {
  return new Problem("not-configured", detail);
}

/** Names the key that a feature lacks, and says how to enable the feature. */
export function missingSetting(
  { control }: Pick<ConfiguredFiles, "control">,
  key: string,
  feature: SetupFeature,
): string {
  return `${key} is not set${control === null ? "" : `; ${setupAdvice(control, feature)}`}`;
}

/** Awaits a change to the file that `setting` names. If the file is read-only, the error names the setting. */
export async function changingFile<Result>(setting: string, change: Promise<Result>): Promise<Result> {
  try {
    return await change;
  } catch (error) {
    if (!(error instanceof AkasaError) || error.code !== "file_unwritable") throw error;
    const advice = `${setting} must name a file in a directory that the broker can write`;
    throw new Problem("file-unwritable", `${error.message}; ${advice}`);
  }
}
