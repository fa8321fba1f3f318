import type { AccessSource } from "./access-sources.ts";
import type { Finding } from "./findings.ts";

/** Lists the cases in which Akasa allows more than mosquitto although no option asks for less. They disable nothing. */
export function permissiveDefaults(sources: readonly AccessSource[]): Finding[] {
  return sources
    .filter(({ goAuth }) => goAuth?.isCached === true)
    .map(({ line }) => ({ line, text: "a revoked right can stay in effect for one second, even without a cache" }));
}
