import { WorldError } from "../base/mod.ts";

/** A machine of a cluster, as another one sees it. */
export interface NodeReading {
  /** Its entry in the list of nodes. */
  readonly name: string;
  /**
   * `joining`: it cannot have sessions yet. `leaving`: it was told to leave for good, and still runs. `gone`: it does
   * not run, or the others count it as dead.
   */
  readonly state: "running" | "joining" | "leaving" | "gone";
  /** False if it only serves clients, and reads the data of another node. */
  readonly stores: boolean;
  /** False where the machine that tells has no connection with it. */
  readonly isReachable: boolean;
  /** The nodes whose sessions it has; in order these are its own. */
  readonly sessionsOf: readonly string[];
  /** Changes that it had yet to take over when it noted that last, some seconds ago. */
  readonly behind: number;
  /** Clients that were connected to it then. */
  readonly clients: number;
  /** Version of Akasa that it runs; null: it does not run. */
  readonly version: string | null;
  /** Seconds by which its clock is ahead of that of the machine that tells; null: not known. */
  readonly clockAheadSeconds: number | null;
}

/** A machine that could not join a cluster in the last minutes. */
export interface RefusedNode {
  /** The node that it wanted to be. */
  readonly name: string;
  /** What it calls itself. */
  readonly host: string;
  readonly reason: string;
  /** Milliseconds since 1970. */
  readonly time: number;
}

/**
 * Why a node should get no new clients: the others have taken it for dead, its disk takes nothing, it does not reach
 * etcd, or it has no data and no node runs that has them.
 */
export const obstacleCauses = ["dead", "full", "cutOff", "noData"] as const;

/** One of {@link obstacleCauses}. */
export type ObstacleCause = (typeof obstacleCauses)[number];

/** A cluster, as one of its machines sees it. */
export interface ClusterReading {
  /** The entry of that machine in the list of nodes. */
  readonly node: string;
  /** Why clients should go to another one; null: they are welcome. */
  readonly obstacle: string | null;
  /** What the obstacle is, for pages that tell it in their own language. */
  readonly obstacleCause: ObstacleCause | null;
  /** Address of the member of etcd that leads; null: there is none, or it is not known. */
  readonly leader: string | null;
  /** How often the member of etcd that the machine runs has ended unasked. */
  readonly etcdRestarts: number;
  /** All machines, in the order of the list. */
  readonly nodes: readonly NodeReading[];
  readonly refused: readonly RefusedNode[];
}

/** `join`: a machine may start as a node of the cluster. `leave`: it leaves for good, and others get its sessions. */
export interface ClusterChange {
  readonly kind: "join" | "leave";
  /** Where it listens for the others, as `host` or `host:port`. */
  readonly node: string;
}

/** The cluster after a change, as far as a node has to know it before it can join. */
export interface ClusterAddresses {
  readonly nodes: readonly string[];
  /** URLs of the members of etcd; empty: the nodes run them. */
  readonly etcd: readonly string[];
  /**
   * The node that has the sessions of one that has left; null: it never had any, still runs after a minute, or is the
   * one that was asked.
   */
  readonly heir: string | null;
}

/** What a broker without a cluster answers to a change of it. */
export function noCluster(): Promise<never> {
  return Promise.reject(new WorldError("usage", "this broker is no node of a cluster"));
}
