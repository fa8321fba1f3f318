/** Network I/O: channels, the turn that batches their output, and the listeners that accept them. */
export { adoptSocket } from "./adopt-socket.ts";
export { Channel, type ChannelOwner, drainReportedAbove } from "./channel.ts";
export { chooseTransport, type TransportChoice } from "./choose-transport.ts";
export { preallocateDescriptors } from "./descriptor-table.ts";
export { ipv4Wildcard, ipOf, lacksIpv6 } from "./host-address.ts";
export type { Accept, ListenAddress, ListeningSocket } from "./listening-socket.ts";
export { MemoryListener, type MemoryPeer } from "./memory.ts";
export {
  type FrameCalls,
  frameCallsOf,
  type LoadedAddon,
  loadAddon,
  type NewTlsServer,
  TlsFlag,
  type TlsMemory,
  type TlsServerHandle,
  type TlsServerSettings,
  sendDatagram,
} from "./native-addon.ts";
export { endpointOf } from "./node-channel.ts";
export { type Framing, PacketBoundaries } from "./packet-boundaries.ts";
export { copiedBelow, copyOf, smallestRecordBytes, type SocketWriter, writerOf } from "./socket-writer.ts";
export { listenWith } from "./server-listener.ts";
export { nodeTransport, type Transport } from "./transport.ts";
export { chunkBytes, Turn } from "./turn.ts";
export { socketOptions } from "./socket-options.ts";
export { portStream, servePort } from "./port-stream.ts";
