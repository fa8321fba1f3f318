import type * as Signing from "./signing.ts";

/** Loads the code that signs certificates. Its library is large and patches `Reflect`, so a broker uses a thread. */
export function loadSigning(): Promise<typeof Signing> {
  return import("./signing.ts");
}
