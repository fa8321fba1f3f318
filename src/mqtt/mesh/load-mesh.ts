import type { Mesh, MeshDependencies } from "./mesh.ts";

/** Creates the mesh of a shard. */
export type CreateMesh = (dependencies: MeshDependencies) => Mesh;

/** Loads the code of the mesh, which a broker with a single shard does not need. */
export async function loadMesh(): Promise<CreateMesh> {
  const loaded = await import("./mesh.ts");
  return (dependencies) => new loaded.Mesh(dependencies);
}
