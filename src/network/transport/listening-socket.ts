import type { Channel, ChannelOwner } from "./channel.ts";
import type { Turn } from "./turn.ts";

/** A listener's address: a TCP address or the path of a Unix socket. */
export type ListenAddress =
  | { readonly kind: "tcp"; readonly host: string; readonly port: number }
  | {
      readonly kind: "unix";
      readonly path: string;
      /** Permissions of the socket file. Default: determined by the umask. */
      readonly mode?: number;
    };

/** Returns the owner of a new channel, or null to reject and destroy the channel. */
export type Accept = (channel: Channel) => ChannelOwner | null;

/** The parameters that a transport needs to listen. */
export interface ListenOptions {
  readonly address: ListenAddress;
  readonly turn: Turn;
  readonly accept: Accept;
  /** Lets several processes listen on the same port (SO_REUSEPORT). Default false. */
  readonly reusePort?: boolean;
}

/** A listening socket that accepts channels. */
export interface ListeningSocket {
  /** The bound address as a string. Includes the assigned port if port 0 was requested. */
  readonly address: string;
  /** The port, 0 for a Unix socket. */
  readonly port: number;
  /** Stops accepting connections; open channels are not affected. Resolves when the listener is closed. */
  close(): Promise<void>;
}
