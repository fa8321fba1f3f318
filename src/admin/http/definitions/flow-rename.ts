// The steps of a flow rename. Neither flow writes until the new flow has the old flow's queue:
//
//   record the rename -> pause the old flow -> create the new file with `paused: true` -> delete the old file
//   -> move the queue -> remove `paused` -> forget the rename
//
// The two files show how far a recorded rename has come, and each step can be repeated.
import { type Logger, pause, systemClock } from "../../../foundation/base/mod.ts";
import { patchYaml, readYaml } from "../../../foundation/config/mod.ts";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { Problem } from "../problem.ts";
import { type DefinitionFile, swapFile } from "./definition-file.ts";
import { flowKind, flowLayer, policyOf } from "./definition-kinds.ts";
import { forgetRename, type PendingRename, pendingRenames, recordRename } from "./pending-renames.ts";

/** Dependencies of a {@link FlowRename}. */
export interface RenameDependencies extends Pick<ConfiguredFiles, "broker" | "control"> {
  readonly logger: Logger;
  /** Receives the cluster nodes that have not applied the change of a file. */
  readonly onUnapplied?: (nodes: readonly string[]) => void;
}

/** A flow finishes its writes, by default within about a minute, and in a cluster it may also change nodes. */
const waiting = { attempts: 750, milliseconds: 100 } as const;

const retryMilliseconds = 1000;

/** The files are in no state that the rename has left, so someone else has taken over. */
class EditedFiles extends Problem {}

/** Completes the renames that a stop or a crash has interrupted. Never rejects. */
export async function completeRenames(dependencies: RenameDependencies): Promise<void> {
  try {
    const renames = pendingRenames(policyOf(dependencies).directory);
    await Promise.all(renames.map((rename) => new FlowRename(rename, dependencies).complete()));
  } catch (error) {
    dependencies.logger.error("cannot read the interrupted renames of flows", { problem: reasonOf(error) });
  }
}

/** One rename. */
export class FlowRename {
  readonly #rename: PendingRename;
  readonly #dependencies: RenameDependencies;
  readonly #directory: string;

  constructor(rename: PendingRename, dependencies: RenameDependencies) {
    this.#rename = rename;
    this.#dependencies = dependencies;
    this.#directory = policyOf(dependencies).directory;
  }

  /**
   * Renames the flow. After a failure, the rename is undone if the old file still exists, and otherwise continues.
   * @param restore ends the pause of the old flow, if the flow was not paused before
   * @throws Problem
   */
  async begin(restore: () => Promise<unknown>): Promise<void> {
    const { flow, to } = this.#rename;
    if (!recordRename(this.#directory, this.#rename))
      throw new Problem("flow-unchanged", `cannot rename ${flow}: another rename of ${flow} or ${to} is running`);
    try {
      await this.#takeRemainingSteps();
    } catch (error) {
      if (error instanceof EditedFiles) throw error;
      if (!this.#isStopping() && (await this.#undo(restore).catch(() => false))) throw error;
      if (this.#isStopping())
        throw new Problem("not-running", `the broker is stopping; its next start completes the rename of ${flow}`);
      void this.complete();
      throw new Problem("flow-queue-unchanged", `${reasonOf(error)}; the rename continues in the background`);
    }
  }

  /** Repeats the remaining steps until they succeed or the broker stops. Never rejects, and never deletes a queue. */
  async complete(): Promise<void> {
    const [{ logger }, { flow, to }] = [this.#dependencies, this.#rename];
    let logged = "";
    while (!this.#isStopping()) {
      try {
        await this.#takeRemainingSteps();
        return logger.info("interrupted flow rename completed", { flow, to });
      } catch (error) {
        const problem = reasonOf(error);
        if (error instanceof EditedFiles) return logger.error("flow rename abandoned", { flow, to, problem });
        if (problem !== logged && !this.#isStopping()) logger.warn("flow rename is waiting", { flow, to, problem });
        logged = problem;
      }
      await pause(systemClock, retryMilliseconds);
    }
  }

  async #takeRemainingSteps(): Promise<void> {
    const { flow, to, text } = this.#rename;
    const [old, target] = [await this.#fileOf(flow), await this.#fileOf(to)];
    const held = await this.#heldText();
    const [hasOld, isHeld] = [old.content !== null, target.text === held];
    const isExpected = hasOld
      ? old.text === text && (isHeld || target.content === null)
      : isHeld || target.text === text;
    if (!isExpected) {
      forgetRename(this.#directory, this.#rename);
      throw new EditedFiles(
        "changed",
        `the file of ${flow} or ${to} has changed; check whether a flow is still paused`,
      );
    }
    if (hasOld) {
      await this.#require(`${flow} cannot be paused`, () => this.#pause(flow));
      if (!isHeld) await this.#swap(target, held);
      // The new flow must queue messages before the old flow stops doing so.
      await this.#require(`${to} did not start`, async () => (await this.#stateOf(to)) === "paused");
      await this.#swap(old, null);
    }
    if (hasOld || isHeld) await this.#handOver({ ...target, content: Buffer.from(held) });
    forgetRename(this.#directory, this.#rename);
    // A flow is not listed while it restarts.
    await this.#until(async () => (await this.#stateOf(to)) !== undefined);
  }

  async #handOver(created: DefinitionFile): Promise<void> {
    const [{ broker }, { flow, to, text, wasPaused }] = [this.#dependencies, this.#rename];
    if (wasPaused) await this.#require(`${to} cannot be paused`, () => this.#pause(to));
    await this.#require(`${to} is paused without the queue of ${flow}`, async () => {
      const moved = await broker.call("moveFlowQueue", { flow, to, hasOverlap: true });
      if (moved !== null) return moved.ok;
      // Either the queue has been moved, or the shard with the flows has not responded.
      return (await this.#stateOf(to)) !== undefined && (await this.#stateOf(flow)) === undefined;
    });
    await this.#swap(created, text);
  }

  /** Returns false if it is too late, because the new flow may have messages that the old flow lacks. */
  async #undo(restore: () => Promise<unknown>): Promise<boolean> {
    const [{ broker }, { flow, to }] = [this.#dependencies, this.#rename];
    const [old, target] = [await this.#fileOf(flow), await this.#fileOf(to)];
    if (old.content === null) return false;
    if (target.text === (await this.#heldText())) {
      await this.#swap(target, null);
      await this.#until(async () => (await broker.call("deleteFlowQueue", { flow: to }))?.ok !== false);
    }
    await restore();
    if (this.#isStopping()) return false;
    forgetRename(this.#directory, this.#rename);
    return true;
  }

  /** The new file until it has the queue. */
  async #heldText(): Promise<string> {
    const { flow, text } = this.#rename;
    return (await flowLayer()).heldFileOf(flow, patchYaml(text, { ...readYaml(text).values, paused: true }));
  }

  #isStopping(): boolean {
    return this.#dependencies.broker.state !== "running";
  }

  async #fileOf(name: string): Promise<DefinitionFile> {
    const file = await flowKind(this.#dependencies).fileOf(name);
    if (file === null) throw new Problem("flow-not-found", `no flow can be named ${name}`);
    return file;
  }

  async #swap(file: DefinitionFile, text: string | null): Promise<void> {
    const [{ broker, onUnapplied }, { flow, to }] = [this.#dependencies, this.#rename];
    if (this.#isStopping()) throw new Problem("not-running", "the broker is stopping");
    const unapplied = await swapFile(broker, file, text);
    if (unapplied === null) throw new Problem("changed", `another request has changed ${flow} or ${to}`);
    onUnapplied?.(unapplied);
  }

  async #pause(flow: string): Promise<boolean> {
    return (await this.#dependencies.broker.call("setFlowPaused", { flow, paused: true })) === true;
  }

  async #stateOf(flow: string): Promise<string | undefined> {
    return (await this.#dependencies.broker.call("flows", null)).find(({ name }) => name === flow)?.state;
  }

  async #require(problem: string, isDone: () => Promise<boolean>): Promise<void> {
    if (!(await this.#until(isDone))) throw new Problem("flow-unchanged", problem);
  }

  /** Gives up when the broker stops. */
  async #until(isDone: () => Promise<boolean>): Promise<boolean> {
    for (let attempt = 0; attempt < waiting.attempts && !this.#isStopping(); attempt++) {
      if (await isDone()) return true;
      await pause(systemClock, waiting.milliseconds);
    }
    return false;
  }
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
