import {
  errorSummary,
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

/** Off the client path, no standby instance is kept for an image larger than this. */
const spareBytesMax = 16 * 1024 * 1024;

/** Restoring a larger image synchronously would block clients for too long. */
const syncRestoreBytesMax = 256 * 1024;

/** The spare memory is checked after this many payload bytes. Each call counts as {@link callBytes} more. */
const memoryCheckBytes = 64 * 1024;
const callBytes = 2048;

/** A standby instance. */
interface Spare {
  readonly version: ModuleVersion;
  readonly guest: Guest;
}

/**
 * A hot-reloadable WebAssembly module. After a trap, the instance may be inconsistent, so it is replaced by a new one.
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
  /** The standby instance. It is created in the background, because that takes several milliseconds. */
  #spare: Spare | null = null;
  /** Resolves when the standby instance is ready; null if none is being created. */
  #preparing: Promise<void> | null = null;
  #isRenewing = false;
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
    this.#version = version;
    this.#image = version.image;
    this.#askedPages = version.askedPages;
  }

  /** @throws AkasaError if the module cannot be read or is invalid */
  static async open(options: LiveGuestOptions): Promise<LiveGuest> {
    return new LiveGuest(options, await readModule(options, null));
  }

  /** Starts watching the module and its data file. */
  async watch(services: WatchedFileDependencies, onChange: () => void = () => {}): Promise<void> {
    const { dataFile } = this.#options;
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
      this.#spare = (await this.#spareOf(version, version.image, services)) ?? this.#spare;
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
   * Null if {@link run} would not block clients. Otherwise the next instance of a large module is being prepared, and
   * messages should wait for this promise.
   */
  get nextInstance(): Promise<void> | null {
    const newest = this.#newest;
    const isCurrent = newest === this.#version;
    if ((isCurrent && this.#guest !== null) || this.#spare?.version === newest) return null;
    const image = isCurrent ? this.#image : newest.image;
    return (image?.blocks.length ?? 0) > syncRestoreBytesMax ? this.#preparing : null;
  }

  /**
   * Runs the module on a batch of messages. If no instance is ready, it creates one synchronously.
   * @returns null if all messages pass unchanged
   * @throws GuestTrap if the module fails, which loses its state
   */
  run(messages: readonly GuestMessage[], services: WatchedFileDependencies): readonly GuestResult[] | null {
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
    try {
      return guest.run(messages);
    } catch (error) {
      this.discard();
      throw error;
    }
  }

  #note(messages: readonly GuestMessage[]): void {
    this.#givenBytes += callBytes;
    for (let index = 0; index < messages.length; index++) {
      const { payloadStart, payloadEnd } = messages[index] as GuestMessage;
      this.#givenBytes += payloadEnd - payloadStart;
    }
  }

  /** Discards the current instance after a failure. */
  discard(): void {
    const asked = this.#guest?.askedPages ?? 0;
    this.#guest = null;
    if (asked <= this.#askedPages) return;
    this.#askedPages = asked;
    if (this.#spare?.version === this.#version) void this.#prepareMemory(this.#spare.guest);
  }

  /** Resolves when the standby instance and the spare memory are ready. */
  async ready(): Promise<void> {
    await this.#preparing;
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
   * Prepares a fresh image and standby instance. Each instance should have its own image, because a module may seed
   * random numbers at startup. Instances share an image only until the next one is ready.
   */
  async #renew(services: WatchedFileDependencies): Promise<void> {
    const version = this.#version;
    const now = services.clock.now();
    const { isOnClientPath = false, output } = this.#options;
    // Create a standby from the existing image first, because messages wait until there is an instance.
    if (isOnClientPath) await this.#prepareSpare(services);
    if (this.#isRenewing) return;
    this.#isRenewing = true;
    // Let the current message run first.
    await nextTurn();
    let isOutdated = !isOnClientPath;
    if (this.#image !== null && now >= this.#renewsAt) {
      this.#renewsAt = now + renewalMilliseconds;
      try {
        const image = await newImage({ program: version.program, output });
        if (image !== null && version === this.#version) {
          this.#image = image;
          isOutdated = true;
        }
      } catch {
        // Keep the previous image, which is known to work.
      }
    }
    if (isOutdated) await this.#prepareSpare(services);
    this.#isRenewing = false;
  }

  /** Creates the standby instance, unless that is already in progress. */
  #prepareSpare(services: WatchedFileDependencies): Promise<void> {
    this.#preparing ??= this.#makeSpare(services).finally(() => {
      this.#preparing = null;
    });
    return this.#preparing;
  }

  async #makeSpare(services: WatchedFileDependencies): Promise<void> {
    await nextTurn();
    const version = this.#version;
    const spare = await this.#spareOf(version, this.#image, services);
    // Do not replace a standby of a newer version that appeared meanwhile.
    if (spare !== null && (this.#spare === null || this.#spare.version === version)) this.#spare = spare;
  }

  /** Returns null if no standby is needed, or if there is no memory for it. */
  async #spareOf(
    version: ModuleVersion,
    image: GuestImage | null,
    services: WatchedFileDependencies,
  ): Promise<Spare | null> {
    const { isOnClientPath = false, output } = this.#options;
    if (!isOnClientPath && (image === null || image.blocks.length > spareBytesMax)) return null;
    const dependencies = this.#dependencies(services);
    try {
      const guest =
        image === null
          ? Guest.start(version.program, dependencies, output)
          : await inTurns(Guest.resumeInSteps(version.program, dependencies, output, image));
      guest.expectPages(version.askedPages);
      await this.#prepareMemory(guest);
      return { version, guest };
    } catch (error) {
      if (error instanceof GuestTrap) return null;
      throw error;
    }
  }

  #dependencies({ clock, logger }: WatchedFileDependencies): GuestDependencies {
    return { clock, logger, random: this.#random };
  }

  /** Returns a started instance. */
  #next(services: WatchedFileDependencies): Guest {
    const [version, image, spare] = [this.#version, this.#image, this.#spare];
    // Always clear the standby: an outdated one would waste memory and block its replacement.
    this.#spare = null;
    if (spare?.version === version) return spare.guest;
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
    const guest = this.#next(services);
    if (this.#image !== null || this.#options.isOnClientPath === true) void this.#renew(services);
    const state = this.#state;
    this.#state = null;
    try {
      if (state !== null) guest.takeOver(state);
      this.#guest = guest;
      return guest;
    } catch (error) {
      if (!(error instanceof GuestTrap)) throw error;
      // Start without the state, rather than failing the current messages.
      const { file } = this.#options;
      services.logger.warn("WebAssembly module rejected the previous version's state; starting without it", {
        file,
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
