import { resolve } from "node:path";

import { decodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import { fuelPerByteDefault, LiveGuest, type LiveGuestOptions } from "../../rules/mod.ts";
import { localName } from "../../../foundation/protocol/mod.ts";
import type { ModuleCallResult, StepModule, ModuleDependencies } from "./step-module.ts";
import type { StepMessage } from "./step-message.ts";

/** The definition of a `wasm` step. */
export interface WasmStepDefinition {
  readonly wasm: string;
  /** Fuel limit per message, about one unit per instruction. */
  readonly fuel: number | undefined;
  readonly memory_mb: number | undefined;
}

const fuelDefault = 10_000_000;
const memoryDefault = 256;

/** Fuel for starting a module, and for handing over its state. */
const startFuel = 1_000_000_000;

/** Fuel limit per call, which stops an endless loop after a second or two. */
const fuelPerCallMax = 640_000_000;

const [messagesMax, bytesMax] = [64, 4 * 1024 * 1024];

const output = { messages: 32_767, bytes: 64 * 1024 * 1024 };

/** The runtime options of a step's module. */
export function guestOptions(
  { wasm, fuel, memory_mb: memoryMegabytes = memoryDefault }: WasmStepDefinition,
  directory: string,
): LiveGuestOptions {
  const fuelPerByte = fuel === undefined ? fuelPerByteDefault : 0;
  const limits = { fuel: fuel ?? fuelDefault, fuelPerByte, hasReserve: fuel === undefined, startFuel, memoryMegabytes };
  return { file: resolve(directory, wasm), name: "flow module", limits, output };
}

/** A flow step that runs a WebAssembly module. */
export class WasmStep implements StepModule {
  readonly together: StepModule["together"];
  readonly #guest: LiveGuest;
  readonly #dependencies: ModuleDependencies;

  private constructor(guest: LiveGuest, fuel: number, dependencies: ModuleDependencies) {
    const messages = Math.max(1, Math.min(messagesMax, Math.floor(fuelPerCallMax / fuel)));
    // Retry one by one: with bisection, an endless loop would burn the fuel of half a batch at each level.
    this.together = { messages, bytes: bytesMax, triesEach: true };
    this.#guest = guest;
    this.#dependencies = dependencies;
  }

  /**
   * @param state handed over by the previous version
   * @throws AkasaError if the module cannot be read or is invalid
   */
  static async open(
    { wasm, fuel, memory_mb }: WasmStepDefinition,
    dependencies: ModuleDependencies,
    state: unknown,
  ): Promise<WasmStep> {
    const guest = await LiveGuest.open(guestOptions({ wasm, fuel, memory_mb }, dependencies.directory));
    await guest.watch(dependencies);
    if (state instanceof Uint8Array) guest.takeOver(state);
    return new WasmStep(guest, fuel ?? fuelDefault, dependencies);
  }

  get version(): string {
    return this.#guest.digest;
  }

  run(messages: readonly StepMessage[]): ModuleCallResult {
    const inputs = messages.map(({ id, publication }) => {
      const { topic, bytes: payload, payloadStart, payloadEnd, publisherId, qos, retain } = publication;
      const properties = payload.subarray(publication.propertiesStart, publication.propertiesEnd);
      const head = { id: Number(id), at: publication.receivedAt, expirySeconds: publication.messageExpiryInterval };
      return {
        ...head,
        topic: localName(topic.name),
        payload,
        payloadStart,
        payloadEnd,
        properties,
        publisherId: localName(publisherId),
        qos,
        retain,
      };
    });
    const results = this.#guest.run(inputs, this.#dependencies);
    for (const { properties } of results ?? []) {
      // Validate the properties now, because later code assumes that they are well-formed.
      if (properties !== null) decodeForwardedProperties(Buffer.from(properties), 0, properties.length);
    }
    return results;
  }

  reload(): Promise<void> {
    return this.#guest.reload();
  }

  handOver(): Uint8Array | null {
    return this.#guest.handOver();
  }

  close(): void {
    this.#guest.close();
  }
}
