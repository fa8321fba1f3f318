/** Makes several shards act as one broker: subscriptions, message routing, retained messages and session handoff. */
export { type CreateMesh, loadMesh } from "./load-mesh.ts";
export { Calls } from "./calls.ts";
export type { Carrier, ShardEnd } from "./link/carrier.ts";
export { LinkState } from "./link/link-state.ts";
export { deliverLeft, type LeftDependencies } from "./handoff/deliver-left.ts";
export type { Mesh, MeshDependencies } from "./mesh.ts";
export { shardsMax } from "./mesh-clock.ts";
export { type LimitReceiver, LimitUpdates } from "./limit-updates.ts";
export { partsOf, restoreBatch } from "./link/bundle-format.ts";
export { newChannel, type Outgoing, PortCarrier, type PortEnd } from "./link/port-carrier.ts";
export { timeouts } from "./timing.ts";
