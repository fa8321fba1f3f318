import { resolve } from "node:path";
import { missingLibraryText, missingPackage, missingPackageText } from "../../../foundation/outbound/mod.ts";
import { missingRuntime } from "../../rules/mod.ts";
import type { SinkType } from "../sinks/mod.ts";
import { protoProblemOf } from "../steps/decode-step.ts";
import type { ConnectionDefinition, FlowDefinition } from "./flow-definition.ts";
import { pathOfFlow, readFlowFolder } from "./flow-files.ts";

/** The client libraries that users of the npm package install themselves. */
const libraries: Readonly<Partial<Record<SinkType, string>>> = {
  postgresql: "pg",
  mysql: "mysql2",
  kafka: "@platformatic/kafka",
};

/** The findings of {@link checkFlowFolder}. */
export interface FlowFolderFindings {
  /** Errors that prevent a flow from running. */
  readonly flows: readonly string[];
  /** Errors of connections, unless a flow's error already reports them. */
  readonly connections: readonly string[];
}

/** Validates the files of a flows directory, and checks that the packages they need are installed. Runs no module. */
export function checkFlowFolder(directory: string): FlowFolderFindings {
  const folder = readFlowFolder(directory);
  const flows = [
    ...folder.problems.values(),
    ...folder.flows.flatMap((flow) =>
      missingDependenciesOf(flow, resolve(directory)).map(
        (problem) => `${pathOfFlow(directory, flow.name)}: ${problem}`,
      ),
    ),
  ];
  const connections = Array.from(folder.connections.values(), (connection) =>
    connection instanceof Error ? [connection.message] : missingLibraryOf(connection),
  ).flat();
  return { flows, connections: connections.filter((problem) => !flows.some((error) => error.includes(problem))) };
}

function missingDependenciesOf({ connection, source, steps }: FlowDefinition, directory: string): readonly string[] {
  const modules = steps.flatMap(({ module, model }, index) => {
    const runtime = model === undefined ? null : missingRuntime();
    if (runtime !== null) return [`steps.${index}.model: ${runtime}`];
    const name = module === undefined ? null : missingPackage(module, directory);
    return name === null ? [] : [`steps.${index}.module: ${missingPackageText(name)}`];
  });
  const proto = protoProblemOf(steps, directory);
  return [...missingLibraryOf(source?.connection ?? connection), ...modules, ...(proto === null ? [] : [proto])];
}

function missingLibraryOf({ name, system }: ConnectionDefinition): readonly string[] {
  const library = libraries[system];
  if (library === undefined || missingPackage(library, import.meta.dirname) === null) return [];
  return [`connection ${name}: ${missingLibraryText(library)}`];
}
