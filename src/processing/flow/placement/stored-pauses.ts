import { hash } from "node:crypto";
import type { FlowDefinition } from "../definition/flow-definition.ts";
import type { FlowsDependencies } from "../host/flows-dependencies.ts";
import { StoredValues } from "../host/stored-values.ts";

/** A pause state that differs from the flow's file. */
interface StoredPause {
  /** A digest of the definition. A changed file ends the pause. */
  readonly version: string;
  /** Empty for a manual pause; null if an operator has resumed a flow with `paused: true`. */
  readonly reason: string | null;
}

const reasonLengthMax = 2000;

/** The client identifier of the session that stores a flow's pause state. */
export function pauseClientIdOf(flow: string): string {
  return `$flow/${flow}/pause`;
}

/** Keeps the flows of a cluster paused across failovers, moves and restarts. */
export class StoredPauses {
  readonly #sessions: FlowsDependencies["sessions"];
  readonly #values: StoredValues<StoredPause>;

  constructor(dependencies: Pick<FlowsDependencies, "sessions" | "openClient">) {
    this.#sessions = dependencies.sessions;
    this.#values = new StoredValues("flow", dependencies);
  }

  /** Returns why the flow is paused, null if it was resumed, or undefined if its file decides. */
  read(flow: FlowDefinition): string | null | undefined {
    const [stored] = this.#values.read(pauseClientIdOf(flow.name));
    return stored !== undefined && stored.version === versionOf(flow) ? stored.reason : undefined;
  }

  /** @param pauseReason empty for a manual pause; null if the flow is not paused */
  write(flow: FlowDefinition, pauseReason: string | null): void {
    const reason = pauseReason?.slice(0, reasonLengthMax) ?? null;
    const isDefault = reason === (flow.paused ? "" : null);
    this.#values.write(pauseClientIdOf(flow.name), isDefault ? [] : [{ version: versionOf(flow), reason }]);
  }

  /** Deletes the state of the flows for which `exists` returns false. */
  keep(exists: (flow: string) => boolean): void {
    const flows = Array.from(this.#sessions.keys(), (clientId) => /^\$flow\/([^/]+)\/pause$/.exec(clientId)?.[1]);
    for (const flow of flows) if (flow !== undefined && !exists(flow)) this.#values.write(pauseClientIdOf(flow), []);
  }
}

function versionOf(flow: FlowDefinition): string {
  return hash("sha256", JSON.stringify(flow), "base64url");
}
