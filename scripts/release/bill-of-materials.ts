import { createHash } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { dashboardPackages } from "../build-dashboard.ts";
import type { BuildOptions } from "./build-options.ts";
import { etcdModule, etcdReleases } from "./etcd-programs.ts";
import { packagesInside, readLock } from "./package-places.ts";
import { run, sourceTime, version } from "./run.ts";

interface Component {
  readonly "bom-ref": string;
  properties: readonly { readonly name: string }[];
}

interface Bill {
  serialNumber?: string;
  metadata: { timestamp?: string; readonly component: { name: string } };
  components: Component[];
  dependencies: { readonly ref: string; readonly dependsOn: readonly string[] }[];
}

/**
 * Writes the software bill of materials (CycloneDX), with versions, licenses and checksums.
 * @throws Error if the dashboard has not been built
 */
export function writeBillOfMaterials({ output, hasEtcd }: Pick<BuildOptions, "output" | "hasEtcd">): void {
  // Node.js and the dashboard's libraries are development dependencies, which npm omits if NODE_ENV is "production".
  const args = ["sbom", "--sbom-format=cyclonedx", "--package-lock-only", "--include=dev"];
  const bill = JSON.parse(run("npm", args)) as Bill;
  const inside = referencesInside();
  bill.components = bill.components.filter((component) => inside.has(component["bom-ref"]));
  // npm marks some packages as development-only. They are optional for npm users, and the other artifacts bundle them.
  for (const component of bill.components) {
    component.properties = component.properties.filter(({ name }) => name !== "cdx:npm:package:development");
  }
  if (hasEtcd) bill.components.push(...etcdReleases.map(etcdComponent));
  bill.dependencies = bill.dependencies
    .filter(({ ref }) => inside.has(ref))
    .map(({ ref, dependsOn }) => ({ ref, dependsOn: dependsOn.filter((needed) => inside.has(needed)) }));
  // npm includes the directory name, a timestamp and a random ID, but the build must be reproducible.
  bill.metadata.component.name = "akasa";
  delete bill.serialNumber;
  bill.metadata.timestamp = new Date(Number(sourceTime()) * 1000).toISOString();
  const digest = createHash("sha256").update(JSON.stringify(bill)).digest("hex");
  const groups = [digest.slice(0, 8), digest.slice(8, 12), `5${digest.slice(13, 16)}`, `8${digest.slice(17, 20)}`];
  bill.serialNumber = `urn:uuid:${groups.join("-")}-${digest.slice(20, 32)}`;
  writeFileSync(join(output, `akasa-${version()}.cdx.json`), `${JSON.stringify(bill, null, 2)}\n`);
}

function etcdComponent(release: string): Component {
  const purl = `pkg:golang/${etcdModule}@v${release}`;
  const details = {
    type: "application",
    name: "etcd",
    version: release,
    licenses: [{ license: { id: "Apache-2.0" } }],
    purl,
  };
  return { "bom-ref": `etcd@${release}`, ...details, properties: [] };
}

/** Returns `name@version` for Akasa, the packages in its artifacts and its dashboard, and the bundled Node.js. */
function referencesInside(): ReadonlySet<string> {
  const { packages } = readLock();
  const inside = ["node_modules/node", ...packagesInside()].map((place) => {
    return `${place.slice(place.lastIndexOf("node_modules/") + "node_modules/".length)}@${packages[place]?.version}`;
  });
  return new Set([`akasa@${version()}`, ...inside, ...dashboardPackages()]);
}
