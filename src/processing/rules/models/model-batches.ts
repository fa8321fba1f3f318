// Decides which messages share a call of a model.
import type { Clock } from "../../../foundation/base/mod.ts";
import { GuestTrap } from "../wasm/guest.ts";
import type { ModelOutput } from "./model-call.ts";
import type { ModelSession } from "./model-session.ts";
import type { ModelInput } from "./tensors.ts";

/** A message that needs the model. */
export interface ModelJob<Outcome> {
  readonly input: ModelInput;
  readonly finish: (output: ModelOutput) => Outcome;
}

/** Returns the job for a message, or the outcome of a message that does not reach the model. */
export type PrepareJob<Message, Outcome> = (message: Message) => ModelJob<Outcome> | { readonly outcome: Outcome };

/** The most rows in one call. For a flow step, each call is a round trip between two threads. */
const rowsMax = 256;

/** The thread responds about this often, so the time limit applies to one slow message and not to its neighbors. */
const sliceMilliseconds = 20;

/** Runs messages through a model. */
export class ModelBatches<Message, Outcome> {
  readonly #session: Pick<ModelSession, "run">;
  readonly #prepare: PrepareJob<Message, Outcome>;
  readonly #rowsMax: number;
  /** The rows that fit into a time slice, at the speed of the latest call. */
  #rows = 1;

  constructor(
    session: Pick<ModelSession, "run">,
    prepare: PrepareJob<Message, Outcome>,
    { isBatched }: { readonly isBatched: boolean },
  ) {
    this.#session = session;
    this.#prepare = prepare;
    this.#rowsMax = isBatched ? rowsMax : 1;
  }

  /** Returns the outcomes of as many messages as fit into a time slice, and at least one. */
  async run(messages: readonly Message[], clock: Pick<Clock, "now">): Promise<(Outcome | GuestTrap)[]> {
    const outcomes: (Outcome | GuestTrap)[] = [];
    const end = clock.now() + sliceMilliseconds;
    do {
      const begin = clock.now();
      const part = messages.slice(outcomes.length, outcomes.length + this.#rows);
      const groups: PlacedJob<Outcome>[][] = [];
      for (const message of part) {
        const job = this.#prepare(message);
        const place = outcomes.length++;
        if ("outcome" in job) {
          outcomes[place] = job.outcome;
          continue;
        }
        const group = groups.find(([first]) => canShareCall(job.input, first?.job.input ?? []));
        if (group === undefined) groups.push([{ job, place }]);
        else group.push({ job, place });
      }
      for (const group of groups) await this.#call(group, outcomes);
      const fitting = Math.floor((part.length * sliceMilliseconds) / (clock.now() - begin));
      if (groups.length > 0) this.#rows = Math.max(1, Math.min(this.#rowsMax, fitting));
    } while (outcomes.length < messages.length && clock.now() < end);
    return outcomes;
  }

  async #call(group: readonly PlacedJob<Outcome>[], outcomes: (Outcome | GuestTrap)[]): Promise<void> {
    try {
      const outputs = await this.#session.run(group.map(({ job }) => job.input));
      for (const [index, { job, place }] of group.entries()) outcomes[place] = job.finish(outputs[index] ?? []);
    } catch (error) {
      if (!(error instanceof GuestTrap)) throw error;
      // A bad message fails alone.
      for (const member of group) {
        if (group.length === 1) outcomes[member.place] = error;
        else await this.#call([member], outcomes);
      }
    }
  }
}

interface PlacedJob<Outcome> {
  readonly job: ModelJob<Outcome>;
  /** The index of the message. */
  readonly place: number;
}

/** Rows of different lengths are never padded, because that would change their results. */
function canShareCall(one: ModelInput, other: ModelInput): boolean {
  return one.every(({ isRow, dims }, index) => {
    const tensor = other[index];
    return isRow && tensor?.isRow === true && dims.every((size, at) => size === tensor.dims[at]);
  });
}
