import { silentLogger, systemClock, unpredictableRandom } from "../../../foundation/base/mod.ts";
import { Guest, GuestTrap } from "./guest.ts";
import type { GuestImage } from "./guest-image.ts";
import type { GuestMessage, OutputLimits } from "./guest-message.ts";
import { compileGuest, type GuestModule } from "./guest-module.ts";
import type { GuestDependencies } from "./host-functions.ts";
import type { CompileResult, CompileTask } from "./read-module.ts";
import { ModuleError } from "./wasm-bytes.ts";

const nothing = Buffer.alloc(0);
const payload = Buffer.from('{"value":1}');

/** A sample message, whose result is ignored. */
const sample: GuestMessage = {
  id: 0,
  at: 0,
  topic: "a",
  payload,
  payloadStart: 0,
  payloadEnd: payload.length,
  properties: nothing,
  publisherId: "",
  qos: 0,
  retain: false,
  expirySeconds: -1,
};

/** Functions that are warmed up in the event loop, at about 0.1 ms each. A module with more is loaded in a thread. */
const warmedHereMax = 128;

/** Compiles a module and starts it once, so that startup errors appear at load time and not with the first message. */
export function compileAndStart({ bytes, data, limits, output, wantsImage }: CompileTask): CompileResult {
  try {
    const program = { ...compileGuest(bytes, limits), data };
    if (!wantsImage && program.warmUpCount > warmedHereMax) return { problem: "has many functions", isSlow: true };
    const guest = Guest.start(program, services(), output);
    // With the full start fuel, the module might get the memory that it requested.
    if (!wantsImage && guest.askedPages > 0) return { problem: "failed to start: not enough memory", isSlow: true };
    const image = wantsImage ? guest.takeImage(program) : null;
    guest.warmUp(program);
    useOnce(guest);
    return { program, image, askedPages: guest.askedPages };
  } catch (error) {
    if (error instanceof ModuleError) return { problem: error.message, isSlow: false };
    if (error instanceof GuestTrap) {
      return { problem: `failed to start: ${error.message}`, isSlow: error.reason === "fuel" };
    }
    throw error;
  }
}

/**
 * Starts an instance and returns its image.
 * @throws GuestTrap if the module fails to start
 */
export function startedImage(program: GuestModule, output: OutputLimits): GuestImage | null {
  const guest = Guest.start(program, services(), output);
  const image = guest.takeImage(program);
  useOnce(guest);
  return image;
}

function services(): GuestDependencies {
  return { clock: systemClock, logger: silentLogger, random: unpredictableRandom() };
}

/** Runs a sample message, which warms up the host's side of a call and shows how much memory is requested. */
function useOnce(guest: Guest): void {
  try {
    guest.run([sample]);
  } catch (error) {
    // The module may fail on the sample message.
    if (!(error instanceof GuestTrap)) throw error;
  }
}
