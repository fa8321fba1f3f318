import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { Badge } from "../../ui/badge.tsx";
import { texts } from "./texts.ts";

export type Client = ApiSchemas["Client"];

/** The names of the protocol versions. */
export const protocolNames: Readonly<Record<number, string>> = { 3: "MQTT 3.1", 4: "MQTT 3.1.1", 5: "MQTT 5.0" };

/** A badge with the client's state. */
export function ClientState({ client }: { client: Client }) {
  const labels = texts();
  if (!client.connected) return <Badge hasDot>{labels.offline}</Badge>;
  const problem = client.heldBackIn || client.heldBackOut ? labels.throttled : client.slow ? labels.slow : null;
  return (
    <Badge hasDot tone={problem === null ? "success" : "warning"}>
      {problem ?? labels.connected}
    </Badge>
  );
}
