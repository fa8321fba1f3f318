import type { BatchMesh, MeshDependencies } from "./batch-mesh.ts";

/** Creates the mesh of a shard. */
export type CreateMesh = (dependencies: MeshDependencies) => BatchMesh;

/** Loads the code of the mesh, which a broker with a single shard does not need. */
export async function loadMesh(): Promise<CreateMesh> {
  const loaded = await import("./batch-mesh.ts");
  return (dependencies) => new loaded.BatchMesh(dependencies);
}
