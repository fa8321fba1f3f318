import type { GroupProgress } from "../../session/mod.ts";
import type { BatchReader } from "../link/batch-reader.ts";
import type { BatchWriter } from "../link/batch-writer.ts";

const kinds = ["online", "offline", "moved"] as const;
const arrivalFlag = 0x80;

/**
 * Writes a shared-group message's routing state: kind(1), rounds(1), position(4), count(1) and list of shards tried.
 * For a moved message, the list ends with the sender. With `arrivalFlag` in rounds, the low 39 bits of an arrival
 * number replace rounds and position.
 */
export function writeGroupProgress(writer: BatchWriter, progress: GroupProgress): void {
  writer.byte(kinds.indexOf(progress.kind));
  const { arrival } = progress;
  writer.byte(arrival === undefined ? progress.rounds : arrivalFlag | ((arrival / 2 ** 32) % arrivalFlag));
  writer.word(arrival === undefined ? progress.position + 1 : arrival % 2 ** 32);
  writer.byte(progress.tried.length + (progress.kind === "moved" ? 1 : 0));
  for (const tried of progress.tried) writer.short(tried);
  if (progress.kind === "moved") writer.short(progress.from ?? 0);
}

/** Reads what {@link writeGroupProgress} wrote. */
export function readGroupProgress(reader: BatchReader): GroupProgress {
  const kind = kinds[reader.byte()] ?? "offline";
  const rounds = reader.byte();
  const word = reader.word();
  const tried: number[] = [];
  for (let left = reader.byte(); left > 0; left--) tried.push(reader.short());
  const from = kind === "moved" ? (tried.pop() ?? -1) : -1;
  if (kind !== "moved" || rounds < arrivalFlag) return { kind, position: word - 1, tried, rounds, from };
  return { kind, position: -1, tried, rounds: 1, from, arrival: (rounds - arrivalFlag) * 2 ** 32 + word };
}
