// Settings that the MQTT standard allows and that break widely used clients; see
// docs/reference/topics/client-compatibility.md.
import { isMapping } from "./defaults.ts";
import { dotted } from "./problem.ts";
import { valueAt } from "./validate.ts";
import type { ConfigWarning } from "./warnings.ts";

type Path = readonly string[];

/** Returns a warning for each value in `given` with which a widely used client fails. */
export function clientWarnings(given: unknown, lineOf: (path: Path) => number | undefined): ConfigWarning[] {
  const warnings: ConfigWarning[] = [];
  const warn = (path: Path, message: string): void =>
    void warnings.push({ key: dotted(path), line: lineOf(path), message });
  for (const path of receiveMaximumPaths(given)) {
    const value = valueAt(given, path);
    // CONNACK omits 65535, which is the protocol's default.
    if (typeof value !== "number" || value <= 0x7fff || value === 0xffff) continue;
    warn(path, "Paho Java reads this Receive Maximum as negative, and cannot publish. Use at most 32767, or 65535");
  }
  return warnings;
}

function receiveMaximumPaths(given: unknown): Path[] {
  const kinds = valueAt(given, ["listeners"]);
  const listeners = Object.entries(isMapping(kinds) ? kinds : {}).flatMap(([kind, value]) =>
    Array.isArray(value) ? value.map((_, index) => [kind, String(index)]) : [[kind]],
  );
  return [["max_inflight_server"], ...listeners.map((path) => ["listeners", ...path, "limits", "max_inflight"])];
}
