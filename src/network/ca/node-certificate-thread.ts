// Signs the certificate of one cluster node, and exits.

import { createPublicKey } from "node:crypto";
import { parentPort, workerData } from "node:worker_threads";
import { readAuthority } from "./authority-folder.ts";
import type { NodeRequest } from "./node-certificate.ts";
import { signNode } from "./signing.ts";

const { folder, host, publicKey, now } = workerData as NodeRequest;
const certificate = await signNode(readAuthority(folder), { name: host, key: createPublicKey(publicKey), now });
parentPort?.postMessage(certificate.toString());
