// Builds the etcd versions that Akasa ships, for the cluster tests: node scripts/build-etcd.ts. Needs Go.
import { buildEtcd, etcdReleases } from "./release/etcd-programs.ts";
import { tell } from "./release/run.ts";

for (const release of etcdReleases) tell(await buildEtcd(release));
