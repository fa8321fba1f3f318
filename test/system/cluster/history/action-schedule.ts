// Decides when and on which nodes clients act. The schedule knows neither the fault nor its machine.
import { type Random, systemClock, type Timer } from "../../../../src/foundation/base/mod.ts";
import { type Action, actions, type Check } from "./actions.ts";
import { Refusal, Scene, type Stage } from "./scene.ts";

/** The mean time between two actions. It grows during a long transition, so that a slow machine can catch up. */
const intervalMilliseconds = 200;
const growthFactor = 1.08;

/** Scenes of each action whose clients connect in advance, because a CONNECT can wait for a whole transition. */
const preparedPerAction = 2;

type Outcome =
  | { readonly kind: "confirmed"; readonly check: Check }
  | { readonly kind: "refused" }
  | { readonly kind: "failed"; readonly error: unknown };

interface Run {
  readonly action: string;
  readonly scene: Scene;
  /** Null until the action has all its responses. */
  outcome: Outcome | null;
}

const names = Object.keys(actions);

/** The client actions of one round. Each action starts at the beginning of each transition, and at random times. */
export class ActionSchedule {
  readonly #stage: Stage;
  readonly #random: Random;
  readonly #runs: Run[] = [];
  /** Every action is drawn once before any is repeated. */
  readonly #undrawn: string[] = [];
  #timer: Timer | null = null;

  constructor(stage: Stage, random: Random) {
    this.#stage = stage;
    this.#random = random;
  }

  /** Connects the clients of the first actions. Call before the fault. */
  async prepare(): Promise<void> {
    for (const action of names) this.#refill(action);
    await this.#untilAll(({ scene, outcome }) => scene.isPrepared || outcome !== null);
  }

  /** Starts every action now, and further actions until the next transition. */
  enter(transition: string): void {
    this.#timer?.cancel();
    for (const action of names) this.#start(action, transition);
    this.#continue(transition, intervalMilliseconds);
  }

  /** Starts the actions that are still prepared, and no further actions. */
  finish(transition: string): void {
    this.#timer?.cancel();
    for (const { scene } of this.#runs) scene.start(transition);
  }

  /** Ends all sessions. Call after the comparison of the replicas, which would have to wait for their deletion. */
  end(): void {
    this.#timer?.cancel();
    for (const { scene } of this.#runs) scene.end();
  }

  /** Call after the cluster has recovered. Returns the name of each action that the cluster has confirmed. */
  async check(): Promise<string[]> {
    await this.#untilAll(({ outcome }) => outcome !== null);
    const waiting = this.#runs.values();
    const work = async (): Promise<void> => {
      for (const run of waiting) await verify(run);
    };
    await Promise.all(names.map(work));
    return this.#runs.filter(({ outcome }) => outcome?.kind === "confirmed").map(({ action }) => action);
  }

  #continue(transition: string, mean: number): void {
    this.#timer = systemClock.after(this.#random.below(2 * mean), () => {
      if (this.#undrawn.length === 0) this.#undrawn.push(...names);
      this.#start(this.#undrawn.splice(this.#random.below(this.#undrawn.length), 1)[0] as string, transition);
      this.#continue(transition, Math.ceil(mean * growthFactor));
    });
  }

  #start(action: string, transition: string): void {
    (this.#prepared(action)[0] ?? this.#add(action)).scene.start(transition);
    this.#refill(action);
  }

  #prepared(action: string): Run[] {
    return this.#runs.filter((run) => run.action === action && run.outcome === null && !run.scene.hasStarted);
  }

  #refill(action: string): void {
    while (this.#prepared(action).length < preparedPerAction) this.#add(action);
  }

  #add(action: string): Run {
    const { round, endpoints, changes } = this.#stage;
    const nodes = [this.#random.below(endpoints.length), this.#random.below(endpoints.length)] as const;
    const scene = new Scene(this.#stage, `${action}-${round}-${this.#runs.length}`, nodes);
    const run: Run = { action, scene, outcome: null };
    const end = (outcome: Outcome): void => {
      run.outcome = outcome;
      changes.tell();
    };
    (actions[action] as Action)(scene).then(
      (check) => end({ kind: "confirmed", check }),
      (error: unknown) => end(error instanceof Refusal ? { kind: "refused" } : { kind: "failed", error }),
    );
    this.#runs.push(run);
    return run;
  }

  #untilAll(isDone: (run: Run) => boolean): Promise<void> {
    const open = (): string[] => this.#runs.filter((run) => !isDone(run)).map(({ scene }) => scene.description);
    return this.#stage.changes.until(
      () => this.#runs.every(isDone),
      () => `each request gets a response, or its connection closes (${open().join("\n")})`,
    );
  }
}

async function verify({ scene, outcome }: Run): Promise<void> {
  try {
    if (outcome?.kind === "failed") throw outcome.error;
    if (outcome?.kind === "confirmed") await outcome.check();
  } catch (error) {
    throw new Error(`${String(error)}\n${scene.description}`, { cause: error });
  }
}
