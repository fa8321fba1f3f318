// The bundler makes a chunk for each set of entry points that share code. With dozens of commands and threads, that
// splits a broker into many tiny files, and Node.js spends time and memory on each import between them.
import { relative, sep } from "node:path";
import type { Rolldown } from "vite";

type Chunk = Pick<Rolldown.OutputChunk, "fileName" | "imports" | "moduleIds">;

/**
 * Assigns the modules that every broker loads to one chunk per layer. Layers import each other in one direction, so
 * their chunks form no cycle. The store's thread keeps its part of a layer separate, and loads no other part.
 * @param chunks the result of a build with automatic chunks
 * @param root the folder that contains `<group>/<layer>/`
 * @returns the names of chunks, by module; other modules keep their automatic chunks
 */
export function layerChunks(chunks: readonly Chunk[], root: string): Map<string, string> {
  const ofStoreThread = new Set(modulesLoadedBy("checkpoint-thread.js", chunks));
  const names = new Map<string, string>();
  for (const module of modulesLoadedBy("library.js", chunks)) {
    const [group, layer = "", file] = relative(root, module).split(sep);
    if (file === undefined || group === "..") continue;
    names.set(module, ofStoreThread.has(module) ? `${layer}-shared` : layer);
  }
  return names;
}

function modulesLoadedBy(entry: string, chunks: readonly Chunk[]): string[] {
  const byName = new Map(chunks.map((chunk) => [chunk.fileName, chunk]));
  const reached = new Set([entry]);
  for (const name of reached) for (const next of byName.get(name)?.imports ?? []) reached.add(next);
  return [...reached].flatMap((name) => byName.get(name)?.moduleIds ?? []);
}
