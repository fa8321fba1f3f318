// A recording cannot change, so neither can a feature that it contains. Add a new feature with the release that has it.
import assert from "node:assert/strict";
import { flowFeatures } from "./flow-features.ts";
import { type Release, releases } from "./recordings.ts";
import { sessionFeatures } from "./session-features.ts";
import type { Feature } from "./site.ts";
import { streamFeatures } from "./stream-features.ts";
import { publish, receive, textsOf } from "./traffic.ts";

const owners = [
  ["acme", { tenant: "acme" }],
  ["no tenant", {}],
] as const;

const tenants: Feature = {
  name: "a tenant keeps its own session, retained message and stream",
  since: "690a1324",
  needsApi: true,
  settings: { tenants: { acme: { max_connections: 100 } } },
  async firstRun(site) {
    await site.api("PUT", "/streams/valves", { filter: "valves" });
    await site.api("PUT", "/streams/valves?tenant=acme", { filter: "valves" });
    for (const [, tenant] of owners) await (await site.connect("valve", tenant)).subscribe("valves", { qos: 1 });
  },
  async lastRun(site) {
    for (const [name, tenant] of owners) await publish(site, "valves", [name], { ...tenant, retain: true });
  },
  async verify(site) {
    for (const [name, tenant] of owners) {
      const client = await site.connect("valve", tenant);
      for (const filter of ["valves", "$stream/valves@earliest"]) await client.subscribe(filter, { qos: 1 });
      assert.deepEqual(textsOf(await receive(client, 3)), [name, name, name]);
    }
  },
};

const features = [...sessionFeatures, ...flowFeatures, ...streamFeatures, tenants];

/** Returns the features that are in the recordings of a release. */
export function featuresOf(release: Release): readonly Feature[] {
  return features.filter(({ since }) => releases.indexOf(since) <= releases.indexOf(release));
}
