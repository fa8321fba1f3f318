// The check "configuration converges": users change during each fault, and afterwards all nodes have the same users.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hashPassword, insertUser, removeUser } from "../../../src/security/authentication/mod.ts";
import { systemClock } from "../../../src/foundation/base/mod.ts";
import { requestChange } from "../../../src/server/cluster/mod.ts";
import type { ConfigSettings } from "../../../src/foundation/config/mod.ts";
import type { ClusterMachines } from "../../kit/cluster-machines.ts";
import type { Changes } from "./changes.ts";

const entry = hashPassword(Buffer.from("password"), { kind: "digest", digest: "sha256" });

/** Not in the machine's folder, because a fault can fill or erase that disk. */
function passwordFileOf(logs: string, machine: number): string {
  return join(logs, `users-${machine}`, "passwords");
}

/** Creates a password file for each node, and returns the nodes' settings. Clients without a user can still connect. */
export function configurationSettings(logs: string, count: number): (machine: number) => ConfigSettings {
  for (let machine = 0; machine < count; machine++) {
    mkdirSync(join(passwordFileOf(logs, machine), ".."), { recursive: true });
    writeFileSync(passwordFileOf(logs, machine), "");
  }
  return (machine) => ({
    auth: { enable: true, allow_anonymous: true, password_file: passwordFileOf(logs, machine) },
  });
}

/** Changes users as `akasa insert-password` and `akasa remove-password` do, and checks the files of all nodes. */
export class ConfigurationCheck {
  readonly #files: readonly string[];
  readonly #changes: Changes;
  #users: readonly string[] = [];

  constructor({ numbers, logs }: ClusterMachines, changes: Changes) {
    this.#files = numbers.map((machine) => passwordFileOf(logs, machine));
    this.#changes = changes;
  }

  /** Replaces the user of the previous round with a new user, through a node other than the faulty one. */
  async change(round: number, faulty: number): Promise<void> {
    const userName = `user-${round}`;
    const edit = (copy: string): void => {
      for (const old of this.#users) removeUser(copy, old);
      insertUser(copy, { userName, entry, mode: "change" });
    };
    const files = this.#files.filter((_, machine) => machine !== faulty);
    let attempts = 0;
    const attempt = async (): Promise<true | null> => {
      const path = files[(round + attempts++) % files.length] as string;
      return (await requestChange(path, { edit, removes: null, clock: systemClock }))?.ok === true || null;
    };
    await this.#changes.attempts(attempt, () => "a change of users is committed");
    this.#users = [userName];
  }

  async converges(): Promise<void> {
    const users = (): string[] =>
      this.#files.map(
        (path) =>
          readFileSync(path, "utf8")
            .match(/^[^:\n]+/gm)
            ?.join() ?? "",
      );
    const hasConverged = async (): Promise<true | null> => users().every((each) => each === this.#users.join()) || null;
    await this.#changes.attempts(hasConverged, () => `the configuration converges (${users().join("; ")})`);
  }
}
