import type { Accepted, Refused } from "../../../security/authentication/mod.ts";
import { checkFlags, decodeAuth, decodeDisconnect } from "../../../foundation/codec/mod.ts";
import { type AuthPacket, localName, PacketType, ProtocolError, ReasonCode } from "../../../foundation/protocol/mod.ts";
import type { Session } from "../../session/mod.ts";
import { noteFailedLogin } from "./admit.ts";
import type { Connection } from "../connection.ts";
import type { EnhancedAuthentication } from "./enhanced-authentication.ts";
import { closeConnection } from "../close.ts";
import { renewIdentity } from "../access/identity.ts";
import { type PacketSteps, handleInSteps } from "../input/packet-steps.ts";
import { resolveTenant } from "../tenants/join-tenant.ts";
import { withPeer } from "../access/principal.ts";
import { Hold } from "../state.ts";

/**
 * Handles a packet between CONNECT and CONNACK during enhanced authentication.
 * @throws ProtocolError if the packet is invalid or unexpected
 */
export function handleHandshake(connection: Connection, first: number, body: Buffer): void {
  checkFlags(first, connection.version);
  switch (first >> 4) {
    case PacketType.auth: {
      const packet = decodeAuth(body, 0, body.length);
      const authentication = authenticationOf(connection, packet);
      if (packet.reasonCode === ReasonCode.continueAuthentication) {
        authentication.take(packet.properties.authenticationData);
        return;
      }
      throw new ProtocolError(ReasonCode.protocolError, "MQTT-4.12.0-3", "AUTH with a reason code other than 0x18");
    }
    case PacketType.disconnect:
      decodeDisconnect(body, 0, body.length, connection.version);
      closeConnection(connection, null);
      return;
    default:
      // [MQTT-3.1.2-30]
      throw new ProtocolError(ReasonCode.protocolError, "MQTT-3.1.2-30", "neither AUTH nor DISCONNECT before CONNACK");
  }
}

/**
 * Handles AUTH on an open connection: re-authentication (section 4.12.1).
 * @throws ProtocolError if the packet is invalid or unexpected
 */
export function handleAuth(connection: Connection, session: Session, packet: AuthPacket): void {
  const authentication = authenticationOf(connection, packet);
  const data = packet.properties.authenticationData;
  if (packet.reasonCode === ReasonCode.continueAuthentication) {
    authentication.take(data);
    return;
  }
  handleInSteps(connection, reauthenticate(connection, session, authentication, data), Hold.nothing);
}

function* reauthenticate(
  connection: Connection,
  { clientId }: Session,
  authentication: EnhancedAuthentication,
  first: Uint8Array | undefined,
): PacketSteps {
  const fields = { clientId: localName(clientId), userName: null, password: null, listener: connection.listener.name };
  const { verdict, data } = yield* authentication.prove(withPeer(connection, fields), first);
  const refusal = verdict.kind === "accepted" ? identityProblem(connection, verdict) : verdict;
  if (refusal !== null) {
    noteFailedLogin(connection, refusal);
    // [MQTT-4.12.1-2] DISCONNECT cannot carry 0x86 or 0x88.
    const isOutage =
      refusal.reasonCode === ReasonCode.serverUnavailable || refusal.reasonCode === ReasonCode.serverBusy;
    closeConnection(
      connection,
      isOutage ? ReasonCode.serverBusy : ReasonCode.notAuthorized,
      "re-authentication failed",
    );
    return;
  }
  renewIdentity(connection, verdict as Accepted);
  connection.context.rechecks?.recheck(connection);
  authentication.send(ReasonCode.success, data);
}

/** Rejects a change of user or tenant: the session and its queue belong to the user who connected. */
function identityProblem(connection: Connection, identity: Accepted): Refused | null {
  const result = resolveTenant(connection, identity);
  const isSameTenant = result.ok && result.tenant === connection.namespace?.tenant;
  if (isSameTenant && identity.userName === connection.identity.userName) return null;
  const reason = `re-authentication must not change the ${isSameTenant ? "user" : "tenant"}`;
  return { kind: "refused", reasonCode: ReasonCode.notAuthorized, reason };
}

function authenticationOf(connection: Connection, packet: AuthPacket): EnhancedAuthentication {
  const { enhanced } = connection;
  if (enhanced === null) {
    // [MQTT-4.12.0-7] AUTH from a client that connected without an Authentication Method.
    throw new ProtocolError(ReasonCode.protocolError, "MQTT-4.12.0-7", "AUTH without an authentication method");
  }
  if (packet.properties.authenticationMethod !== enhanced.method) {
    // [MQTT-4.12.0-5] [MQTT-4.12.1-1]
    const message = "AUTH with a different authentication method than CONNECT";
    throw new ProtocolError(ReasonCode.badAuthenticationMethod, "MQTT-4.12.1-1", message);
  }
  return enhanced;
}
