// Creates a cluster CA, signs the certificates of the cluster's machines, and exits.

import { createPublicKey } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import type { ClusterAuthority, ClusterAuthorityRequest } from "./cluster-authority.ts";
import { newAuthority, pemOf, signNode } from "./signing.ts";

const { machines, now } = workerData as ClusterAuthorityRequest;
const authority = await newAuthority("cluster", "ecdsa", now);
const signed = await Promise.all(
  machines.map(({ host, publicKey }) => signNode(authority, { name: host, key: createPublicKey(publicKey), now })),
);
parentPort?.postMessage({
  certificate: authority.certificate.toString(),
  key: pemOf(authority.key),
  issued: signed.map(String),
} satisfies ClusterAuthority);
