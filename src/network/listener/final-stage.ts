import type { Accept, Channel, ChannelOwner } from "../transport/mod.ts";
import type { PendingHandshake } from "./pending-handshakes.ts";

/** Returns a new channel's next owner, or null to reject it. This function or that owner must end the handshake. */
export type Admit = (channel: Channel, handshake: PendingHandshake) => ChannelOwner | null;

/** The final stage: ends the handshake and passes the channel to MQTT. */
export function finalStage(accept: Accept): Admit {
  return (channel, handshake) => {
    handshake.over();
    return accept(channel);
  };
}
