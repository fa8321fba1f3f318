// State that all shards and nodes share, and that backups include, is kept in retained messages that no filter matches.
import { routedTopicName } from "../../foundation/protocol/mod.ts";
import type { ConnectionContext } from "../../mqtt/connection/mod.ts";
import { Publication } from "../../storage/store/mod.ts";

/** The shard that changes the state; see `OperationShard`. */
export interface StateHolder {
  readonly context: ConnectionContext;
  act<Result>(otherwise: Result, run: () => Result): Promise<Result>;
}

/**
 * Replaces the text under a result of `stateTopicOf` or `recordTopicOf`, even in a full store. An empty text deletes
 * it. The caller begins the journal's transaction.
 * @param qos 0 causes no fsync
 */
export function retainState({ context }: StateHolder, name: string, text: string, qos: 0 | 1 = 1): void {
  const { router, dispatcher, turn } = context.dependencies;
  const topic = router.topics.findName(routedTopicName(name));
  const head = { qos, retain: true, messageExpiryInterval: -1, receivedAt: turn.now, publisherId: "" } as const;
  const body = { topic, payload: Buffer.from(text), properties: Buffer.alloc(0) };
  dispatcher.retainOnly(new Publication({ ...head, ...body }), topic);
}
