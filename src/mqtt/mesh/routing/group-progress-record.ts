import type { GroupProgress } from "../../session/mod.ts";
import type { BatchReader } from "../link/batch-reader.ts";
import type { BatchWriter } from "../link/batch-writer.ts";

const kinds = ["online", "offline", "moved"] as const;

/**
 * Writes a shared-group message's routing state: kind(1), rounds(1), position(4), count(1) and list of shards tried.
 * For a moved message, the list ends with the sender.
 */
export function writeGroupProgress(writer: BatchWriter, progress: GroupProgress): void {
  writer.byte(kinds.indexOf(progress.kind));
  writer.byte(progress.rounds);
  writer.word(progress.position + 1);
  writer.byte(progress.tried.length + (progress.kind === "moved" ? 1 : 0));
  for (const tried of progress.tried) writer.short(tried);
  if (progress.kind === "moved") writer.short(progress.from ?? 0);
}

/** Reads what {@link writeGroupProgress} wrote. */
export function readGroupProgress(reader: BatchReader): GroupProgress {
  const kind = kinds[reader.byte()] ?? "offline";
  const rounds = reader.byte();
  const position = reader.word() - 1;
  const tried: number[] = [];
  for (let left = reader.byte(); left > 0; left--) tried.push(reader.short());
  return { kind, position, tried, rounds, from: kind === "moved" ? (tried.pop() ?? -1) : -1 };
}
