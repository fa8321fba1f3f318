// The steps of a flow rename. Neither flow writes until the new flow has the old flow's queue:
//
//   record the rename -> pause the old flow -> create the new file with `paused: true` -> delete the old file
//   -> move the queue -> remove `paused` -> forget the rename
//
// The two files show how far a recorded rename has come, and each step can be repeated.
//
// In a cluster, the record names the node that takes the steps. If that node is gone, another node claims the rename by
// compare-and-swap. A node checks its claim before each step, so a node that was wrongly declared dead finishes at most
// one step, which is a repetition or a compare-and-swap of a file.
import { type Logger, pause, randomToken, systemClock } from "../../../foundation/base/mod.ts";
import { patchYaml, readYaml } from "../../../foundation/config/mod.ts";
import type { ClusterStatus } from "../../../server/broker/mod.ts";
import type { ConfiguredFiles } from "../files/configured-files.ts";
import { Problem } from "../problem.ts";
import { type DefinitionFile, swapFile } from "./definition-file.ts";
import { flowKind, flowLayer, policyOf } from "./definition-kinds.ts";
import { type PendingRename, PendingRenames, type Rename } from "./pending-renames.ts";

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

/** Another node has claimed the rename. */
class TakenOver extends Problem {}

/** The claims of the renames that this process is running. */
const activeClaims = new Set<string>();

/** Completes the renames that a stop, a crash or the failure of their node has interrupted. Never rejects. */
export async function completeRenames(dependencies: RenameDependencies): Promise<void> {
  const { broker, logger } = dependencies;
  try {
    const pending = await new PendingRenames(broker, policyOf(dependencies).directory).list();
    const interrupted = pending.filter((rename) => isInterrupted(rename, broker.cluster));
    await Promise.all(interrupted.map((rename) => new FlowRename(rename, dependencies).takeOver(rename)));
  } catch (error) {
    // A cluster node reports an unavailable etcd elsewhere, and polls again.
    const level = broker.cluster === null ? "error" : "debug";
    logger[level]("cannot read the interrupted renames of flows", { problem: reasonOf(error) });
  }
}

function isInterrupted({ node, claim }: PendingRename, cluster: ClusterStatus | null): boolean {
  if (activeClaims.has(claim)) return false;
  if (cluster === null) return true;
  // Outdated files would be mistaken for an edit.
  if (cluster.hasOldFiles === true || cluster.isCutOff === true) return false;
  return node === cluster.node || !cluster.nodes.some(({ name, state }) => name === node && state !== "gone");
}

/** One rename. */
export class FlowRename {
  readonly #rename: PendingRename;
  readonly #dependencies: RenameDependencies;
  readonly #pending: PendingRenames;

  constructor(rename: Rename, dependencies: RenameDependencies) {
    this.#rename = { ...rename, node: dependencies.broker.cluster?.node ?? "", claim: randomToken() };
    this.#dependencies = dependencies;
    this.#pending = new PendingRenames(dependencies.broker, policyOf(dependencies).directory);
  }

  /**
   * Renames the flow. After a failure, the rename is undone if that is still safe, and otherwise continues.
   * @param restore ends the pause of the old flow, if the flow was not paused before
   * @throws Problem
   */
  async begin(restore: () => Promise<unknown>): Promise<void> {
    using _active = this.#activate();
    await this.#pending.add(this.#rename);
    try {
      await this.#takeRemainingSteps();
    } catch (error) {
      if (error instanceof EditedFiles || error instanceof TakenOver) throw error;
      if (!this.#isStopping() && (await this.#undo(restore).catch(() => false))) throw error;
      if (this.#isStopping()) {
        const successor = this.#rename.node === "" ? "its next start" : "another node or its next start";
        const problem = `the broker is stopping; ${successor} completes the rename of ${this.#rename.flow}`;
        throw new Problem("not-running", problem);
      }
      new FlowRename(this.#rename, this.#dependencies).takeOver(this.#rename).catch(() => {
        // The record is unavailable. The next poll of a cluster node, or the next start, completes the rename.
      });
      throw new Problem("flow-queue-unchanged", `${reasonOf(error)}; the rename continues in the background`);
    }
  }

  /** Claims a recorded rename and completes it, unless another node is faster. Rejects if the record is unavailable. */
  async takeOver(interrupted: PendingRename): Promise<void> {
    using _active = this.#activate();
    await this.#pending.replace(interrupted, this.#rename);
    await this.#complete();
  }

  #activate(): Disposable {
    activeClaims.add(this.#rename.claim);
    return { [Symbol.dispose]: () => void activeClaims.delete(this.#rename.claim) };
  }

  /** Repeats the remaining steps until they succeed or the broker stops. Never rejects, and never deletes a queue. */
  async #complete(): Promise<void> {
    const [{ logger }, { flow, to }] = [this.#dependencies, this.#rename];
    let logged = "";
    while (!this.#isStopping()) {
      try {
        await this.#takeRemainingSteps();
        return logger.info("interrupted flow rename completed", { flow, to });
      } catch (error) {
        if (error instanceof TakenOver) return;
        const problem = reasonOf(error);
        if (error instanceof EditedFiles) return logger.error("flow rename abandoned", { flow, to, problem });
        if (problem !== logged && !this.#isStopping()) logger.warn("flow rename is waiting", { flow, to, problem });
        logged = problem;
      }
      await pause(systemClock, retryMilliseconds);
    }
  }

  async #takeRemainingSteps(): Promise<void> {
    await this.#checkClaim();
    const { flow, to, text } = this.#rename;
    const [old, target] = [await this.#fileOf(flow), await this.#fileOf(to)];
    const held = await this.#heldText();
    const [hasOld, isHeld] = [old.content !== null, target.text === held];
    const isExpected = hasOld
      ? old.text === text && (isHeld || target.content === null)
      : isHeld || target.text === text;
    if (!isExpected) {
      await this.#pending.remove(this.#rename);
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
    await this.#pending.remove(this.#rename);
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
    const [{ broker }, { flow, to, text, node }] = [this.#dependencies, this.#rename];
    await this.#checkClaim();
    const [old, target] = [await this.#fileOf(flow), await this.#fileOf(to)];
    if (old.content === null) return false;
    if (target.text === (await this.#heldText())) {
      // A node that takes over may delete the old file at any time, after which only the new flow gets messages.
      if (node !== "" && old.text === text) return false;
      await this.#swap(target, null);
      await this.#until(async () => (await broker.call("deleteFlowQueue", { flow: to }))?.ok !== false);
    }
    await restore();
    if (this.#isStopping()) return false;
    await this.#pending.remove(this.#rename);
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
    await this.#checkClaim();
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
    if (!(await this.#until(() => this.#checkClaim().then(isDone)))) throw new Problem("flow-unchanged", problem);
  }

  async #checkClaim(): Promise<void> {
    if (await this.#pending.has(this.#rename)) return;
    throw new TakenOver("flow-queue-unchanged", `another node has taken over the rename of ${this.#rename.flow}`);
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
