import { runHistory } from "./history.ts";

/** The result of {@link runHistory}, and the lines of its trace. */
export interface RecordedHistory {
  readonly count: number;
  readonly lines: readonly string[];
}

/** Runs histories at the same time. The arguments and the results can cross threads. */
export function recordHistories(histories: readonly Parameters<typeof runHistory>[0][]): Promise<RecordedHistory[]> {
  return Promise.all(
    histories.map(async (options) => {
      const lines: string[] = [];
      return { count: await runHistory({ ...options, onLine: (line) => void lines.push(line) }), lines };
    }),
  );
}
