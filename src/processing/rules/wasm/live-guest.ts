import {
  errorSummary,
  type LogFields,
  nextTurn,
  type Steps,
  unpredictableRandom,
  WatchedFile,
  type WatchedFileDependencies,
} from "../../../foundation/base/mod.ts";
import { Guest, GuestTrap } from "./guest.ts";
import type { GuestMessage, GuestResult } from "./guest-message.ts";
import type { GuestImage } from "./guest-image.ts";
import type { GuestDependencies } from "./host-functions.ts";
import { newImage, type ModuleSource, type ModuleVersion, readModule } from "./read-module.ts";

/** Options of a {@link LiveGuest}. */
export interface LiveGuestOptions extends ModuleSource {
  /** Names the module in log messages, such as "rule module". */
  readonly name: string;
}

/** Minimum interval between two images. Each needs a thread, which a constantly failing module would keep busy. */
const renewalMilliseconds = 30_000;

/** On the client path, a larger memory gets no checkpoints, because copying it would block clients for too long. */
const checkpointBytesMax = 64 * 1024 * 1024;

/** After this many failures in a row, the state may be their cause. For example, it may fill the memory. */
const suspectFailures = 3;

/** The spare memory is checked after this many payload bytes. Each call counts as {@link callBytes} more. */
const memoryCheckBytes = 64 * 1024;
const callBytes = 2048;

/** The dependencies of a {@link LiveGuest}. */
export interface GuestServices extends WatchedFileDependencies {
  /** Identifies the owner of the module in log entries. */
  readonly logFields?: LogFields;
}

/** The first instance of a version. */
interface Prepared {
  readonly version: ModuleVersion;
  readonly guest: Guest;
}

/**
 * A hot-reloadable WebAssembly module. A call that fails is rolled back, so the module keeps its earlier state.
 * When the file changes, the new version takes over between two calls, with the state of the old version.
 */
export class LiveGuest {
  readonly #options: LiveGuestOptions;
  #version: ModuleVersion;
  #watched: WatchedFile<ModuleVersion> | null = null;
  readonly #random = unpredictableRandom();
  #guest: Guest | null = null;
  /** The image for the next instance, if a normal start would block clients. */
  #image: GuestImage | null;
  /** Earliest time for the next image. */
  #renewsAt = -Infinity;
  /** Created while its version loads, because that takes several milliseconds. */
  #prepared: Prepared | null = null;
  #logFields: LogFields;
  /** True if the instance has completed a call, or has taken over a state. */
  #mayHaveState = false;
  #failuresInRow = 0;
  /** Earliest time for the next warning about a lost state. */
  #warnsAt = -Infinity;
  /**
   * The page count that an instance of this version requested but lacked fuel for. Preallocated for the next instance.
   */
  #askedPages: number;
  /** Input bytes since the last check of the spare memory. */
  #givenBytes = 0;
  /** State that the previous instance handed over for the next one. */
  #state: Uint8Array | null = null;

  /** @param version the result of `readModule`, which may come from another thread */
  constructor(options: LiveGuestOptions, version: ModuleVersion) {
    this.#options = options;
    this.#logFields = { file: options.file };
    this.#version = version;
    this.#image = version.image;
    this.#askedPages = version.askedPages;
  }

  /** @throws AkasaError if the module cannot be read or is invalid */
  static async open(options: LiveGuestOptions): Promise<LiveGuest> {
    return new LiveGuest(options, await readModule(options, null));
  }

  /** Starts watching the module and its data file. */
  async watch(services: GuestServices, onChange: () => void = () => {}): Promise<void> {
    const { dataFile } = this.#options;
    this.#logFields = { ...services.logFields, ...this.#logFields };
    const options = {
      path: this.#options.file,
      otherPaths: dataFile === undefined ? [] : [dataFile],
      name: this.#options.name,
      read: () => this.#read(services),
      fields: ({ digest, dataDigest }: ModuleVersion) => ({
        sha256: digest,
        ...(dataFile === undefined ? {} : { dataSha256: dataDigest }),
      }),
      onChange,
      stays: "the previous contents",
    };
    this.#watched = await WatchedFile.open(options, services);
  }

  async #read(services: WatchedFileDependencies): Promise<ModuleVersion> {
    const version = await readModule(this.#options, this.#newest);
    if (version !== this.#newest || this.#watched === null) {
      this.#prepared = await this.#prepare(version, services);
    }
    return version;
  }

  /** Checks the file for changes immediately. */
  async reload(): Promise<void> {
    await this.#watched?.reload();
  }

  /** Stops watching the file. */
  close(): void {
    this.#watched?.close();
  }

  /** SHA-256 of the version that will receive the next messages. */
  get digest(): string {
    return this.#newest.digest;
  }

  /** SHA-256 of that version's data file; empty if there is none. */
  get dataDigest(): string {
    return this.#newest.dataDigest;
  }

  /**
   * Runs the module on a batch of messages. If no instance is ready, it creates one synchronously.
   * @param sender `suspect` gets less time, because its recent failures have blocked clients
   * @returns null if all messages pass unchanged
   * @throws GuestTrap if the module fails
   */
  run(
    messages: readonly GuestMessage[],
    services: WatchedFileDependencies,
    sender: "ordinary" | "suspect" = "ordinary",
  ): readonly GuestResult[] | null {
    const newest = this.#newest;
    if (newest !== this.#version) {
      this.#state = this.handOver();
      this.#version = newest;
      this.#image = newest.image;
      this.#askedPages = newest.askedPages;
    }
    const guest = this.#guest ?? this.#begin(services);
    this.#note(messages);
    if (this.#givenBytes >= memoryCheckBytes) {
      this.#givenBytes = 0;
      void this.#prepareMemory(guest);
    }
    guest.isSuspect = sender === "suspect";
    try {
      const results = guest.run(messages);
      this.#mayHaveState = true;
      this.#failuresInRow = 0;
      return results;
    } catch (error) {
      guest.isSuspect = false;
      if (!guest.rollBack()) {
        this.#warnOfReset(error, services);
        this.discard();
        throw error;
      }
      void this.#prepareMemory(guest);
      // A shortened call is no evidence against the state.
      if (sender === "suspect" && error instanceof GuestTrap && error.reason === "time") throw error;
      if (!this.#mayHaveState || ++this.#failuresInRow % suspectFailures !== 0) throw error;
      return this.#retryWithoutState(messages, error, services);
    }
  }

  /** Replaces the instance, but only if a new instance succeeds on the same messages. @throws `failure` otherwise */
  #retryWithoutState(
    messages: readonly GuestMessage[],
    failure: unknown,
    services: WatchedFileDependencies,
  ): readonly GuestResult[] | null {
    try {
      const fresh = this.#create(services);
      fresh.isSuspect = failure instanceof GuestTrap && failure.isOverBudget;
      const results = fresh.run(messages);
      this.#warnOfReset(failure, services);
      this.#guest = this.#withRollback(fresh, this.#version);
      this.#failuresInRow = 0;
      void this.#renewImage(services);
      return results;
    } catch (error) {
      throw error instanceof GuestTrap ? failure : error;
    }
  }

  #warnOfReset(cause: unknown, { clock, logger }: WatchedFileDependencies): void {
    if (!this.#mayHaveState || clock.now() < this.#warnsAt) return;
    this.#warnsAt = clock.now() + 60_000;
    logger.warn("WebAssembly module failed; restarting it without its state", {
      ...this.#logFields,
      cause: errorSummary(cause),
    });
  }

  #note(messages: readonly GuestMessage[]): void {
    this.#givenBytes += callBytes;
    for (let index = 0; index < messages.length; index++) {
      const { payloadStart, payloadEnd } = messages[index] as GuestMessage;
      this.#givenBytes += payloadEnd - payloadStart;
    }
  }

  /** Discards the current instance and its state. */
  discard(): void {
    this.#askedPages = Math.max(this.#askedPages, this.#guest?.askedPages ?? 0);
    this.#guest = null;
  }

  /** Resolves when the spare memory is ready. */
  async ready(): Promise<void> {
    if (this.#guest !== null) await this.#prepareMemory(this.#guest);
  }

  /** Grows the memory immediately, and prefaults it over several turns of the event loop. */
  async #prepareMemory(guest: Guest): Promise<void> {
    if (this.#options.isOnClientPath !== true) return;
    guest.expectPages(this.#askedPages);
    if (guest.needsMemory) await inTurns(guest.prepareMemory());
  }

  /**
   * Takes the module's state for the next version. Returns null if there is none, it was already taken, or the call
   * fails.
   */
  handOver(): Uint8Array | null {
    const [guest, state] = [this.#guest, this.#state];
    this.#guest = null;
    this.#state = null;
    try {
      return guest === null ? state : guest.handOver();
    } catch (error) {
      // A broken version must not block the version that would fix it.
      if (error instanceof GuestTrap) return null;
      throw error;
    }
  }

  takeOver(state: Uint8Array | null): void {
    if (state !== null) this.#state = state;
  }

  get #newest(): ModuleVersion {
    return this.#watched?.content ?? this.#version;
  }

  /**
   * Prepares a fresh image. Each instance should have its own image, because a module may seed random numbers at
   * startup. Instances share an image only until the next one is ready.
   */
  async #renewImage({ clock }: WatchedFileDependencies): Promise<void> {
    const version = this.#version;
    if (this.#image === null || clock.now() < this.#renewsAt) return;
    this.#renewsAt = clock.now() + renewalMilliseconds;
    // Let the current message run first.
    await nextTurn();
    try {
      const image = await newImage({ program: version.program, output: this.#options.output });
      if (image !== null && version === this.#version) this.#image = image;
    } catch {
      // Keep the previous image, which is known to work.
    }
  }

  /** Returns null if the first message can as well create the instance, or if there is no memory for it. */
  async #prepare(version: ModuleVersion, services: WatchedFileDependencies): Promise<Prepared | null> {
    const { isOnClientPath = false, output } = this.#options;
    const { image } = version;
    if (!isOnClientPath && image === null) return null;
    const dependencies = this.#dependencies(services);
    try {
      const guest =
        image === null
          ? Guest.start(version.program, dependencies, output)
          : await inTurns(Guest.resumeInSteps(version.program, dependencies, output, image));
      guest.expectPages(version.askedPages);
      await this.#prepareMemory(guest);
      return { version, guest: this.#withRollback(guest, version) };
    } catch (error) {
      if (error instanceof GuestTrap) return null;
      throw error;
    }
  }

  #dependencies({ clock, logger }: WatchedFileDependencies): GuestDependencies {
    return { clock, logger, random: this.#random, logFields: this.#logFields };
  }

  #withRollback(guest: Guest, { program }: ModuleVersion): Guest {
    guest.enableRollback(program, this.#options.isOnClientPath === true ? checkpointBytesMax : Infinity);
    return guest;
  }

  /** Returns a started instance. */
  #create(services: WatchedFileDependencies): Guest {
    const [version, image] = [this.#version, this.#image];
    const dependencies = this.#dependencies(services);
    const { output } = this.#options;
    const guest =
      image === null
        ? Guest.start(version.program, dependencies, output)
        : Guest.resume(version.program, dependencies, output, image);
    void this.#prepareMemory(guest);
    return guest;
  }

  #begin(services: WatchedFileDependencies): Guest {
    const [version, prepared, state] = [this.#version, this.#prepared, this.#state];
    const guest = prepared?.version === version ? prepared.guest : this.#withRollback(this.#create(services), version);
    void this.#renewImage(services);
    this.#prepared = null;
    this.#state = null;
    this.#mayHaveState = state !== null;
    this.#failuresInRow = 0;
    try {
      if (state !== null) guest.takeOver(state);
      this.#guest = guest;
      return guest;
    } catch (error) {
      if (!(error instanceof GuestTrap)) throw error;
      // Start without the state, rather than failing the current messages.
      services.logger.warn("WebAssembly module rejected the previous version's state; starting without it", {
        ...this.#logFields,
        problem: errorSummary(error),
        restrictedDetail: error.message,
      });
      return this.#begin(services);
    }
  }
}

/** Runs one step per turn of the event loop, so that clients are served in between. */
async function inTurns<Result>(steps: Steps<Result>): Promise<Result> {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    await nextTurn();
  }
}
