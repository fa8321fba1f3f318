import { join } from "node:path";
import { readRunningFiles, recordRemoval } from "../../../foundation/base/mod.ts";
import { type FlowFolder, readFlowFolder, yamlFiles } from "./flow-files.ts";

/** Reads the flows directory for a shard. In a later shard, an invalid flow has the version that the process runs. */
export class RunningFolder {
  #paths: readonly string[] = [];

  read(directory: string): FlowFolder {
    const paths = [directory, join(directory, "connections")].flatMap(yamlFiles);
    // An invalid new file must not bring back a deleted flow of the same name.
    recordRemoval(this.#paths.filter((path) => !paths.includes(path)));
    this.#paths = paths;
    const folder = readFlowFolder(directory);
    if (folder.problems.size === 0) return folder;
    const running = readRunningFiles(() => readFlowFolder(directory))?.flows ?? [];
    return { ...folder, flows: [...folder.flows, ...running.filter(({ name }) => folder.problems.has(name))] };
  }
}
