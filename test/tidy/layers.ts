import type { Import } from "./source-tree.ts";
import { isTestCode } from "./source-tree.ts";

/** Layer -> the layers it may import. */
export type Layers = ReadonlyMap<string, readonly string[]>;

/** Reads the table of layers in ARCHITECTURE.md, from the top layer to the bottom layer. */
function readRows(architecture: string): { group: string; layer: string; allowed: string[] }[] {
  const table = /^\| Layer \|.*\n.*\n((?:\|.*\n)+)/m.exec(architecture)?.[1];
  if (table === undefined) throw new Error("ARCHITECTURE.md has no table of layers");
  const rows = table.trimEnd().split("\n");
  return rows.map((row) => {
    const [, folder = "", , imports = ""] = row.replaceAll("`", "").split("|");
    const [group = "", layer = ""] = folder.trim().split("/");
    return { group, layer, allowed: imports.split(" ").filter(Boolean) };
  });
}

/** Reads the allowed imports from ARCHITECTURE.md; a layer may only name layers below its own row. */
export function readLayers(architecture: string): Layers {
  const layers = new Map<string, readonly string[]>();
  for (const { layer, allowed } of readRows(architecture).toReversed()) {
    const unknown = allowed.filter((name) => !layers.has(name));
    if (unknown.length > 0) throw new Error(`ARCHITECTURE.md: ${unknown.join(", ")} must be below ${layer}`);
    layers.set(layer, allowed);
  }
  return layers;
}

/** Group -> its layers, from the top group to the bottom group. */
export type Groups = ReadonlyMap<string, readonly string[]>;

/** Reads the groups from ARCHITECTURE.md. */
export function readGroups(architecture: string): Groups {
  const groups = new Map<string, readonly string[]>();
  for (const { group, layer } of readRows(architecture)) groups.set(group, [...(groups.get(group) ?? []), layer]);
  return groups;
}

/** True if the layer `to` is in a higher group than the layer `from`. */
export function leadsUp(from: string, to: string, groups: Groups): boolean {
  const depthOf = (layer: string): number => [...groups.values()].findIndex((layers) => layers.includes(layer));
  return depthOf(to) < depthOf(from);
}

/** What is wrong with an import; undefined if nothing. */
export function breachOf({ from, to }: Import, layers: Layers): string | undefined {
  const breach = rule(from, to, layers);
  return breach === undefined ? undefined : `${from} imports ${to}: ${breach}`;
}

function rule(from: string, to: string, layers: Layers): string | undefined {
  if (to.startsWith("test/") && from.startsWith("src/") && !isTestCode(from)) return "that is test code";
  if (isIntegration(from) && !isTestCode(from)) {
    const isAllowed = to === "src/sink.ts" || (isIntegration(to) && !isTestCode(to));
    return isAllowed ? undefined : "an integration imports only akasa/sink (src/sink.ts) and src/integrations";
  }
  if (isIntegration(to) && !isTestCode(from)) {
    const isAllowed = layerOf(from) === "flow" && to === "src/integrations/mod.ts";
    return isAllowed ? undefined : "only flow imports the integrations, through their mod.ts";
  }
  if (!isLayered(to)) {
    return isLayered(from) && !(isTestCode(from) && to.startsWith("test/kit/"))
      ? "a layer imports from layers only (its tests also from test/kit/)"
      : undefined;
  }
  const target = layerOf(to);
  if (from === to || target === undefined) return undefined;
  const layer = layerOf(from);
  if (layer === target) return isTestCode(to) && !isTestCode(from) ? "that is test code" : undefined;
  // Test data and contract suites are there for whoever tests.
  if (isTestCode(from) && isTestCode(to)) return undefined;
  // It runs in a browser, which cannot load what else the layer has.
  if (from.startsWith("dashboard/") && target === "base") return undefined;
  // Types only. Through mod.ts, the browser code would be type-checked against the Node.js modules of the layer.
  if (from.startsWith("dashboard/") && to === "src/admin/http/api-types.ts") return undefined;
  if (!/^src\/[^/]+\/[^/]+\/mod\.ts$/.test(to)) return "a layer is entered through its mod.ts only";
  // src/mod.ts and everything outside src/ stand above all layers.
  if (layer === undefined) return undefined;
  return layers.get(layer)?.includes(target) === true
    ? undefined
    : `ARCHITECTURE.md does not let ${layer} import ${target}`;
}

function isIntegration(path: string): boolean {
  return path.startsWith("src/integrations/");
}

function isLayered(path: string): boolean {
  return path.startsWith("src/") || layerOf(path) !== undefined;
}

/**
 * `codec` for src/foundation/codec/..., and for that layer's test code in test/contract, test/fixtures and test/fuzz;
 * undefined for what is in no layer. The tests of the integrations run them in flows, and so count as `flow`.
 */
export function layerOf(path: string): string | undefined {
  if (isIntegration(path)) return "flow";
  return /^(?:src\/[^/]+|test\/(?:contract|fixtures|fuzz))\/([^/]+)\//.exec(path)?.[1];
}
