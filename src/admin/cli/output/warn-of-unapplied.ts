import { safeText } from "../safe-text.ts";

/** Names the cluster nodes that have not applied a committed change. Prints nothing if `nodes` is empty. */
export function warnOfUnapplied(nodes: string): void {
  if (nodes === "") return;
  const advice = "a stopped node applies it when it starts; see akasa cluster status for the others";
  process.stderr.write(`akasa: warning: the change is committed, but not applied on ${safeText(nodes)}: ${advice}\n`);
}
