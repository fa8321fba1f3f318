import { dirname, resolve } from "node:path";

import {
  AkasaError,
  errorDetail,
  errorSummaryWithStack,
  type ImportedCode,
  importUncached,
  isTenantName,
  randomToken,
  WatchedFile,
} from "../../../foundation/base/mod.ts";
import { missingPackage, missingPackageText } from "../../../foundation/outbound/mod.ts";
import { encodeForwardedProperties } from "../../../foundation/codec/mod.ts";
import { isTopicName, localName, tenantField } from "../../../foundation/protocol/mod.ts";
import { UnknownUserName } from "../../rules/mod.ts";
import type { FlowMessage, FlowModule, FlowOutput } from "./flow-module.ts";
import { ModulePayloads } from "./module-payload.ts";
import type { ModuleResult, StepModule, ModuleDependencies } from "./step-module.ts";
import { propertiesOf, type StepMessage } from "./step-message.ts";
import { type ModuleRunner, runToCompletion } from "../worker/unhandled-errors.ts";

/** The definition of a `module` step. */
export interface ModuleStepDefinition {
  readonly module: string;
  readonly options: Readonly<Record<string, unknown>> | undefined;
}

interface OpenedModule {
  readonly module: FlowModule;
  readonly code: ImportedCode;
}

/** A flow step that runs a TypeScript or JavaScript module. Like hooks, the module is trusted and not sandboxed. */
export class ModuleStep implements StepModule {
  readonly together: StepModule["together"] = { messages: Infinity, bytes: Infinity, triesEach: false };
  readonly #dependencies: ModuleDependencies;
  /** Wraps every call into the module, so that its unhandled errors are attributed to this flow. */
  readonly #run: ModuleRunner;
  readonly #watched: WatchedFile<OpenedModule>;
  #module: FlowModule;
  #changes = 0;

  private constructor(dependencies: ModuleDependencies, watched: WatchedFile<OpenedModule>) {
    this.#dependencies = dependencies;
    this.#run = runnerOf(dependencies);
    this.#watched = watched;
    this.#module = watched.content.module;
  }

  /**
   * @param state handed over by the previous version
   * @throws AkasaError if the module fails to load or open
   */
  static async open(
    definition: ModuleStepDefinition,
    dependencies: ModuleDependencies,
    state: unknown,
  ): Promise<ModuleStep> {
    let step: ModuleStep | null = null;
    const options = {
      path: resolve(dependencies.directory, definition.module),
      otherPaths: modelPathsOf(definition, dependencies),
      name: "flow module",
      read: async (): Promise<OpenedModule> => {
        const opened = await openModule(definition, dependencies);
        if (step !== null) step.#closeUnused();
        return opened;
      },
      fields: () => ({ module: definition.module }),
      stays: "the previous contents",
      onChange: () => {
        if (step !== null) step.#changes++;
      },
    };
    step = new ModuleStep(dependencies, await WatchedFile.open(options, dependencies));
    if (state !== undefined && state !== null) step.#takeOver(state);
    return step;
  }

  get version(): string {
    return String(this.#changes);
  }

  get problem(): string | null {
    return this.#watched.problem;
  }

  run(messages: readonly StepMessage[]): readonly ModuleResult[] | Promise<readonly ModuleResult[]> {
    if (this.#watched.content.module !== this.#module) this.#change();
    const given = messages.map(messageFor);
    // Pass copies, so that the module may mutate its inputs.
    const copies = given.map((message, index) =>
      messages[index]?.publication.userName === null ? withUnknownUser(message) : { ...message },
    );
    const outputs = runToCompletion<unknown>(this.#run, () => this.#module.run(copies));
    const convert = (returned: unknown): ModuleResult[] =>
      resultsOf(returned, given, messages[0]?.source.limit?.valuesMax);
    return outputs instanceof Promise ? outputs.then(convert) : convert(outputs);
  }

  reload(): Promise<void> {
    // Imported files are not polled, because the module may write them.
    if (this.problem !== null || this.#watched.content.code.hasChanged()) this.#watched.invalidate();
    return this.#watched.reload();
  }

  handOver(): unknown {
    try {
      // Cloning fails early if the state cannot be sent to another thread.
      return structuredClone(this.#run(() => this.#module.handOver?.()));
    } catch (error) {
      this.#warn("flow module handOver failed; the next version starts without state", error);
      return null;
    }
  }

  close(): void {
    this.#watched.close();
    this.#closeUnused();
    this.#end(this.#module);
  }

  /** Switches to the new version and transfers the state. */
  #change(): void {
    const state = this.handOver();
    this.#end(this.#module);
    this.#module = this.#watched.content.module;
    if (state !== undefined && state !== null) this.#takeOver(state);
  }

  /** Closes a version that was replaced before it received a message. */
  #closeUnused(): void {
    const { module } = this.#watched.content;
    if (module !== this.#module) this.#end(module);
  }

  #end(module: FlowModule): void {
    try {
      this.#run(() => module.close?.());
    } catch (error) {
      this.#warn("flow module failed to close", error);
    }
  }

  #takeOver(state: unknown): void {
    try {
      this.#run(() => this.#module.takeOver?.(state));
    } catch (error) {
      this.#warn("flow module takeOver failed; starting without state", error);
    }
  }

  #warn(text: string, error: unknown): void {
    this.#dependencies.logger.warn(text, {
      problem: errorSummaryWithStack(error),
      restrictedDetail: errorDetail(error),
    });
  }
}

/** The model files in a step's options. Other files are not watched, because the module may write them. */
function modelPathsOf({ module, options = {} }: ModuleStepDefinition, { directory }: ModuleDependencies): string[] {
  // Only the module knows the base of a relative path.
  const bases = [dirname(resolve(directory, module)), directory, "."];
  return Object.entries(options).flatMap(([key, value]) =>
    typeof value === "string" && (key === "model" || /\.(?:onnx|ort|tflite)$/.test(value))
      ? bases.map((base) => resolve(base, value))
      : [],
  );
}

function runnerOf({ runner = (work) => work() }: ModuleDependencies): ModuleRunner {
  return runner;
}

/** @throws AkasaError for any error in the module, including asynchronous errors while it opens */
async function openModule(definition: ModuleStepDefinition, dependencies: ModuleDependencies): Promise<OpenedModule> {
  try {
    return await runToCompletion(runnerOf(dependencies), () => moduleFrom(definition, dependencies));
  } catch (error) {
    throw new AkasaError("file_malformed", `${definition.module}: ${errorDetail(error)}`, { cause: error });
  }
}

async function moduleFrom(
  { module, options }: ModuleStepDefinition,
  { directory }: ModuleDependencies,
): Promise<OpenedModule> {
  const { exports: exported, code } = await importUncached(module, directory, randomToken(), (specifier, from) => {
    const name = missingPackage(specifier, from);
    if (name !== null) throw new Error(missingPackageText(name));
  });
  const { open } = exported;
  if (typeof open !== "function" && options !== undefined) throw new TypeError("has options, but exports no open()");
  const opened = typeof open === "function" ? await (open as (given: unknown) => unknown)(options ?? {}) : exported;
  if (typeof opened === "object" && opened !== null && "run" in opened && typeof opened.run === "function") {
    return { module: opened as FlowModule, code };
  }
  throw new TypeError("expected an exported function run(messages), or open(options) that returns an object with run");
}

function messageFor({ id, publication }: StepMessage): FlowMessage {
  const { receivedAt: at, topic, payload, qos, retain, publisherId, userName } = publication;
  const properties = propertiesOf(publication);
  return {
    id,
    at,
    topic: localName(topic.name),
    ...tenantField(topic.name),
    payload,
    qos,
    retain,
    properties,
    publisherId: localName(publisherId),
    userName: userName ?? "",
  };
}

/** The getter is not enumerable, so that `{ ...message }` works in a module that does not need the name. */
function withUnknownUser(message: FlowMessage): FlowMessage {
  return Object.defineProperty({ ...message }, "userName", { enumerable: false, get: failUnknown });
}

function failUnknown(): never {
  throw new UnknownUserName();
}

/** @throws TypeError the module returned something other than a list of messages */
function resultsOf(outputs: unknown, given: readonly FlowMessage[], valuesMax: number | undefined): ModuleResult[] {
  if (!Array.isArray(outputs)) throw new TypeError("run() must return an array of messages");
  const indexes = new Map<unknown, number>();
  for (let index = 0; index < given.length; index++) indexes.set(given[index]?.id, index);
  const payloads = new ModulePayloads(valuesMax);
  return outputs.map((output: unknown) => resultOf(output, given, indexes, payloads));
}

/** @throws TypeError if the output is not a valid message */
function resultOf(
  output: unknown,
  given: readonly FlowMessage[],
  indexes: ReadonlyMap<unknown, number>,
  payloads: ModulePayloads,
): ModuleResult {
  if (typeof output !== "object" || output === null)
    throw new TypeError("run() returned an element that is not a message");
  const { id, topic, tenant, payload, qos, retain, properties }: FlowOutput = output;
  // An id from an earlier batch counts as a new message.
  const source = indexes.get(id) ?? -1;
  const from = given[source];
  if (topic === undefined ? from === undefined : typeof topic !== "string" || !isTopicName(topic)) {
    throw new TypeError(`not a topic name: ${String(topic).slice(0, 200)}`);
  }
  if (tenant !== undefined && !isTenantName(tenant)) throw new TypeError("tenant: not a tenant name");
  const newQos = qos ?? from?.qos ?? 0;
  if (![0, 1, 2].includes(newQos)) throw new TypeError(`not a QoS: ${String(newQos)}`);
  return {
    source,
    tenant,
    kind: "changed",
    qos: newQos,
    retain: (retain ?? from?.retain) === true,
    reasonCode: 0,
    topic: topic === undefined || topic === from?.topic ? null : topic,
    payload: payload === undefined || payload === from?.payload ? null : payloads.bytesOf(payload, from?.payload),
    properties:
      properties === undefined || properties === from?.properties ? null : encodeForwardedProperties(properties),
  };
}
