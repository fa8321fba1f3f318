// What a PUBLISH may wait for. Meanwhile its client's later packets wait too, and other clients are served.
import { allowed, type Decision } from "../../security/authentication/mod.ts";
import type { Topic } from "../router/mod.ts";
import type { Connection } from "./connection.ts";

/** Checks the PUBLISH in the scratch frame. Returns null to let it pass, a decision, or what it has to wait for. */
type Gate = (connection: Connection, topic: Topic) => Decision | Promise<Decision | "again" | void> | null;

/** The subscriptions that other nodes accepted during a pause, and the wills of the client's earlier connections. */
const earlierEvents: Gate = ({ context, session }) => {
  const { claims, sessions } = context.dependencies;
  const wait = claims?.caughtUp() ?? (session === null ? null : sessions.wills.beforePublish(session));
  return wait?.then(() => "again" as const) ?? null;
};

const broadcast: Gate = ({ context, clientId }) => {
  const { broadcasts } = context.dependencies.dispatcher;
  return broadcasts.count === 0 ? null : broadcasts.pendingOf(clientId);
};

const authorization: Gate = ({ permissions }, topic) => {
  const decision = permissions?.mayPublish(topic.name) ?? allowed;
  return decision === allowed ? null : decision;
};

/** Whether the subscribers on other shards can take a message that the store does not admit. */
const probe: Gate = ({ context: { publishFrame, dependencies } }, topic) =>
  publishFrame.qos === 1 && !publishFrame.retain ? dependencies.dispatcher.storeAdmission.probe(topic) : null;

/** The gates before the hooks, in order. */
export const gates: readonly Gate[] = [earlierEvents, broadcast, authorization, probe];

/** A gate that has stopped a PUBLISH, and its result. */
export interface Stop {
  readonly gate: Gate;
  readonly result: NonNullable<ReturnType<Gate>>;
}

/** Returns the first of the {@link gates} that stops a PUBLISH, or null. Unlike a loop, these calls are inlined. */
export function firstStop(connection: Connection, topic: Topic): Stop | null {
  return (
    stopAt(earlierEvents, earlierEvents(connection, topic)) ??
    stopAt(broadcast, broadcast(connection, topic)) ??
    stopAt(authorization, authorization(connection, topic)) ??
    stopAt(probe, probe(connection, topic))
  );
}

function stopAt(gate: Gate, result: ReturnType<Gate>): Stop | null {
  return result === null ? null : { gate, result };
}
