import { useEffect } from "preact/hooks";
import type { ApiSchemas } from "../../src/admin/http/api-types.ts";
import { type Failure, useRequest } from "./request.ts";
import { call } from "./client.ts";

/** The broker that serves these pages. */
export type Node = ApiSchemas["Node"];

/** An MQTT listener. */
export type Listener = Node["listeners"][number];

const retryMilliseconds = 3000;

/** Fetches the node's status, retrying on failure. Returns the status (null until loaded) and the last error. */
export function useNode(): readonly [Node | null, Failure | null] {
  const [node, problem, ask] = useRequest<Node>();
  useEffect(() => {
    if (node !== null) return undefined;
    const timer = setTimeout(() => ask(call<Node>("node")), problem === null ? 0 : retryMilliseconds);
    return () => clearTimeout(timer);
  }, [node, problem]);
  return [node, problem];
}
