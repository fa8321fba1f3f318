/** Several machines act as one broker: who runs, the log that a majority keeps, and the connections between them. */
export { EtcdClient, EtcdError, type EtcdOptions, EtcdSilent } from "./etcd-client.ts";
export {
  addLearner,
  callUrlsOf,
  type EtcdMember,
  hasRun,
  listMembers,
  majorityOf,
  type NumberedMember,
  peerUrlOf,
  portOf,
  promoteMember,
  removeMember,
  votersOf,
} from "./etcd-members.ts";
export { checkEtcdProgram, EtcdProcess, type MemberSettings } from "./etcd-process.ts";
export { askPeer, type FirstStep, firstStep, type PeerAnswer, sayEmpty } from "./founding.ts";
export {
  type ClusterState,
  Membership,
  type NodeEntry,
  type PlaceEntry,
  type Progress,
  readWhole,
  replicasIn,
} from "./membership.ts";
export { aboutThisNode, type NodeAbout, understandEachOther } from "./node-about.ts";
export {
  addToNodeList,
  foundNodeList,
  type ListedNode,
  namesOf,
  newLogId,
  type NodeList,
  nodesMax,
  replaceNodeList,
  storingNames,
  takeFromNodeList,
} from "./node-list.ts";
export { NodeLog } from "./node-log.ts";
export { apartMillisecondsMax, isOddClock, type OtherClock } from "./odd-clock.ts";
export { hasToGo } from "./out-of-reach.ts";
export { forgetRefusal, noteRefusal, type Refusal } from "./refusal.ts";
export { type NodeTls, type OwnShard, type Peer, Relay } from "./relay.ts";
export { ReplicaService } from "./replica-service.ts";
export { foreignData, ReplicatedWriter } from "./replicated-writer.ts";
export { ServingStore } from "./serving-store.ts";
export { changeSharedBans, readSharedBans, type SharedBans } from "./shared-bans.ts";
