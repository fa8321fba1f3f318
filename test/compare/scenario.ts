import type { BrokerProcess, Setup } from "./brokers.ts";
import type { Scene } from "./scene.ts";
import type { Shell } from "./shell.ts";

/** A story that runs unchanged on each broker. */
export type Scenario = {
  readonly name: string;
  /** The first commit that has the scenario's settings. */
  readonly since?: string;
} & (
  | /** Shares a broker or cluster that has default settings. */
    { readonly kind: "clients"; run(scene: Scene): Promise<void> }
  /** Has a single broker to itself. */
  | { readonly kind: "bad-day"; readonly setup: Setup; run(scene: Scene, broker: BrokerProcess): Promise<void> }
  /** Uses Akasa's commands and routes, so it does not run on mosquitto. */
  | { readonly kind: "script"; run(shell: Shell): Promise<void> }
);
