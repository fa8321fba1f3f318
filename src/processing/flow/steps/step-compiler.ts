// Compiles the steps of a flow file. Each step decides which variables the expressions of later steps can read.
import { errorDetail, silentLogger } from "../../../foundation/base/mod.ts";
import {
  type Expression,
  Expressions,
  nodesOf,
  outputVariables,
  type ShadowStats,
  TimeReader,
  ValueLimit,
} from "../../rules/mod.ts";
import type {
  ExpressionText,
  SilenceDefinition,
  StepDefinition,
  WindowDefinition,
} from "../definition/flow-definition.ts";
import type { RowKey } from "../sinks/mod.ts";
import type { RunningTotals } from "../windows/running-totals.ts";
import { SilenceStep, silenceVariables } from "../windows/silence-step.ts";
import { WindowStep } from "../windows/window-step.ts";
import { WindowTable } from "../windows/window-table.ts";
import { DecodeStep, decodesSparkplug, type LiveDecoding } from "./decode-step.ts";
import { DependentNames } from "./dependent-names.ts";
import { unavailableNames } from "./flow-names.ts";
import { ElementNames, metricPartsMax, partsMax } from "./for-each-step.ts";
import { ModelStep } from "./model-step.ts";
import { type ModuleHandOver, ModuleHost } from "./module-host.ts";
import type { StepMessage } from "./step-message.ts";
import type { ModuleDependencies } from "./step-module.ts";

/** Expressions by name. */
export type Fields = readonly (readonly [name: string, value: Expression])[];

/** `place` is the step's path in the flow file, such as `steps.0.where`. */
export type Step = { readonly place: string } & (
  | { readonly kind: "decode"; readonly decode: DecodeStep }
  | { readonly kind: "where"; readonly condition: Expression }
  | { readonly kind: "select"; readonly fields: Fields }
  | { readonly kind: "time"; readonly from: Expression; readonly reader: TimeReader }
  | { readonly kind: "for_each"; readonly list: Expression; readonly names: ElementNames; readonly partsMax: number }
  | { readonly kind: "window"; readonly window: WindowStep }
  | { readonly kind: "silence"; readonly silence: SilenceStep }
  | { readonly kind: "model"; readonly model: ModelStep }
  // `position` counts the modules, time windows and `silence` steps of the flow, starting at 1.
  | { readonly kind: "silence_report"; readonly silence: SilenceStep; readonly position: number }
  | { readonly kind: "closed_window"; readonly window: WindowStep; readonly position: number }
  | { readonly kind: "module"; readonly module: ModuleHost; readonly position: number }
);

/** The expressions of a flow's sink. */
export interface Target {
  readonly fields: Fields;
  /** See `RowOwners.claimsFor`. */
  readonly claim: (message: StepMessage, values: Readonly<Record<string, unknown>>) => string | null;
}

/** State that modules hand over to the next version of their flow, keyed by module kind and ordinal. */
export type StepStates = Readonly<Record<string, ModuleHandOver>>;

/** Dependencies for running module steps. */
export interface StepsOptions {
  readonly dependencies: ModuleDependencies;
  readonly states: StepStates;
  /** Absent in a dry run. */
  readonly live?: LiveDecoding;
  /** See `rowKeyOf`. Default: the sink replaces the row of a time window. */
  readonly rowKey?: RowKey | null | undefined;
  /** The `max_values` of the flow. Absent: the default. */
  readonly valuesMax?: number | undefined;
  /** Called with the output of each step. */
  readonly onStep?: (place: string, messages: readonly StepMessage[]) => void;
  /** Called with shadow module statistics, by step index. If absent, shadow modules do not run. */
  readonly onShadow?: (step: number, reading: ShadowStats) => void;
}

/** Compiles the steps of one flow in their order, and then the expressions of its sink. */
export class StepCompiler {
  readonly limit: ValueLimit;
  readonly windows: WindowTable;
  readonly #options: StepsOptions | null;
  readonly #unavailable: ReturnType<typeof unavailableNames>;
  readonly #startedAt: number;
  /** The number of module steps so far, by kind. */
  readonly #modules = new Map<string, number>();
  #expressions: Expressions;
  /** The step whose outputs are variables. */
  #model: ModelStep | null = null;
  /** The step on whose window the variables depend. `payload` says what has last replaced the payload. */
  #windowed: { readonly step: WindowStep; readonly payload: "reading" | "window" | "select" } | null = null;
  #position = 0;
  /** A row whose key contains the message number is never replaced. */
  readonly #numbered = new DependentNames("id");
  /** The latest time window. See `RowLayout.mayCombine`. */
  #lastTimeWindow: { readonly step: WindowStep; readonly timed: DependentNames; mayCombine: boolean } | null = null;
  /** The first time window, until a `select` replaces its readings. */
  #totals: RunningTotals | null = null;
  #replacesRows = true;
  /** The variables that steps have defined, and the subset that outlasts a `select`. */
  #names: readonly string[] = [];
  #kept: readonly string[] = [];

  constructor(options: StepsOptions | null, origin: { readonly hasSource: boolean }) {
    this.limit = new ValueLimit(options?.valuesMax);
    this.windows = new WindowTable(options?.dependencies.logger ?? silentLogger);
    this.#options = options;
    this.#unavailable = unavailableNames(origin);
    this.#startedAt = options?.live === undefined ? -Infinity : options.dependencies.clock.wallTime();
    this.#expressions = new Expressions({ unavailable: this.#unavailable, limit: this.limit });
  }

  /** @param earlier the steps before this step @throws TypeError if the step is invalid */
  step(step: StepDefinition, earlier: readonly StepDefinition[]): Step | Step[] {
    const path = `steps.${earlier.length}`;
    // The other steps may read the readings without an expression.
    if ((step.where ?? step.time ?? step.select) === undefined) this.#totals?.disable();
    if (this.#lastTimeWindow !== null)
      this.#lastTimeWindow.mayCombine ||= (step.module ?? step.wasm ?? step.window) !== undefined;
    if (step.where !== undefined) {
      const place = `${path}.where`;
      return { place, kind: "where", condition: this.#compile(place, step.where, "bool") };
    }
    if (step.decode !== undefined) {
      const place = `${path}.decode`;
      const { dependencies = null, live = null } = this.#options ?? {};
      const decode = located(place, () => new DecodeStep(step, earlier, dependencies, live));
      this.#windowed = null;
      this.#define(...this.#kept);
      return { place, kind: "decode", decode };
    }
    if (step.for_each !== undefined) {
      const place = `${path}.for_each`;
      const list = checkedList(place, this.#compile(place, step.for_each));
      const names = located(`${path}.as`, () => new ElementNames(step.as));
      this.#keep(...names.all);
      return { place, kind: "for_each", list, names, partsMax: decodesSparkplug(earlier) ? metricPartsMax : partsMax };
    }
    if (step.time !== undefined) {
      const place = `${path}.time`;
      const { from: text = "", ...timeOptions } = step.time;
      const from = this.#compile(`${place}.from`, text);
      const reader = located(place, () => new TimeReader(timeOptions));
      this.#keep("at");
      return { place, kind: "time", from, reader };
    }
    if (step.window !== undefined) return this.#windowStep(`${path}.window`, step.window);
    if (step.silence !== undefined) return this.#silenceStep(`${path}.silence`, step.silence);
    if (step.model !== undefined) return this.#modelStep(step, earlier);
    if (step.select !== undefined) return this.#selectStep(`${path}.select`, step.select);
    return this.#moduleStep(step, earlier.length);
  }

  /** Compiles the expressions of the sink. @throws TypeError if an expression is invalid */
  target(texts: Readonly<Record<string, ExpressionText>>): Target {
    const { rowKey } = this.#options ?? {};
    // Only tables and points consist of nothing but their expressions.
    if (rowKey === null) this.#totals?.disable();
    const fields = this.#fields("to", texts);
    const isNumbered = rowKey?.columns.some((column) => this.#numbered.isInColumn(column, fields)) === true;
    this.#replacesRows = rowKey !== null && !isNumbered;
    const last = this.#lastTimeWindow;
    const owners = last?.step.rowOwners;
    if (!rowKey || !owners || isNumbered) return { fields, claim: () => null };
    const readsTime = rowKey.columns.some((column) => last.timed.isInColumn(column, fields));
    const layout = { ...rowKey, fields, readsTime, mayCombine: last.mayCombine };
    return { fields, claim: owners.claimsFor(layout) };
  }

  #fields(place: string, texts: Readonly<Record<string, ExpressionText>>): Fields {
    return Object.entries(texts).map(([name, text]) => [name, this.#compile(`${place}.${shownName(name)}`, text)]);
  }

  #windowStep(place: string, definition: WindowDefinition): Step | Step[] {
    const scope = this.#expressions;
    const window = new WindowStep(definition, {
      table: this.windows,
      startedAt: this.#startedAt,
      followsDevice: this.#kept.includes("at"),
      position: this.#position + 1,
      compile: (key, text) => this.#compile(`${place}.${key}`, text),
      compileEarlier: (text) => scope.compile(text),
      replacesRows: () => this.#replacesRows,
      located: (run) => located(place, run),
    });
    this.#windowed = { step: window, payload: definition.seconds === undefined ? "reading" : "window" };
    if (definition.seconds === undefined) {
      this.#define(...this.#names, "window");
      return { place, kind: "window", window };
    }
    // A correction replaces a reading of a further time window, which therefore needs all its readings.
    if (this.#lastTimeWindow !== null) window.totals.disable();
    this.#totals = window.totals;
    this.#lastTimeWindow = { step: window, timed: new DependentNames("at"), mayCombine: false };
    this.#kept = ["at", "key"];
    this.#model = null;
    this.#define(...this.#kept, "window");
    return [
      { place, kind: "window", window },
      { place, kind: "closed_window", window, position: ++this.#position },
    ];
  }

  #silenceStep(place: string, definition: SilenceDefinition): Step[] {
    const position = ++this.#position;
    const compile = (key: string, text: ExpressionText): Expression => this.#compile(`${place}.${key}`, text);
    const silence = new SilenceStep(definition, { table: this.windows, startedAt: this.#startedAt, position, compile });
    [this.#windowed, this.#model, this.#totals] = [null, null, null];
    this.#kept = ["at", "key"];
    this.#define("at", ...silenceVariables);
    return [
      { place, kind: "silence", silence },
      { place, kind: "silence_report", silence, position },
    ];
  }

  #modelStep(step: StepDefinition, earlier: readonly StepDefinition[]): Step {
    const [index, { input = "" }] = [earlier.length, step];
    const place = `steps.${index}.input`;
    const compiled = typeof input === "object" ? this.#fields(place, input) : this.#compile(place, input);
    const model = new ModelStep(step, { input: compiled, earlier }, dependenciesOf(this.#options, index));
    this.#model = model;
    if (this.#windowed?.payload !== "select") this.#windowed?.step.check.models.push(model);
    this.#define(...this.#names, ...outputVariables);
    return { place: `steps.${index}.model`, kind: "model", model };
  }

  #selectStep(place: string, texts: Readonly<Record<string, ExpressionText>>): Step {
    const fields = this.#fields(place, texts);
    this.#windowed?.step.check.addSelect(fields);
    this.#numbered.select(fields);
    this.#lastTimeWindow?.timed.select(fields);
    this.#totals = null;
    this.#model = null;
    this.#windowed &&= { step: this.#windowed.step, payload: "select" };
    this.#define(...this.#kept, ...fields.map(([name]) => name));
    return { place, kind: "select", fields };
  }

  #moduleStep(step: StepDefinition, index: number): Step {
    // A module can return any payload, so earlier selected names are no longer valid.
    this.#kept = this.#kept.filter((name) => name === "at");
    this.#windowed = null;
    this.#define(...this.#kept);
    const kind = step.wasm === undefined ? "module" : "wasm";
    const number = (this.#modules.get(kind) ?? 0) + 1;
    this.#modules.set(kind, number);
    const name = `${kind} ${number}`;
    const module = new ModuleHost(name, step, dependenciesOf(this.#options, index), this.#options?.states[name]);
    return { place: `steps.${index}.${kind}`, kind: "module", module, position: ++this.#position };
  }

  #compile(place: string, text: ExpressionText, type?: "bool"): Expression {
    const expression = located(place, () => this.#expressions.compile(String(text), type));
    this.#model?.readers.push([place, expression]);
    this.#windowed?.step.check.addReader(expression, this.#expressions, type === "bool" ? "condition" : "value");
    const payload = this.#kept.includes("window") ? undefined : this.#windowed?.payload;
    located(place, () => checkAfterWindow(expression, payload));
    return this.#totals?.addReader(expression, this.#expressions) ?? expression;
  }

  /** Replaces the variables of the following steps. */
  #define(...variables: readonly string[]): void {
    this.#names = [...new Set(variables)];
    this.#expressions = new Expressions({ names: this.#names, unavailable: this.#unavailable, limit: this.limit });
  }

  /** Adds variables that outlast a `select`. */
  #keep(...variables: readonly string[]): void {
    this.#kept = [...this.#kept, ...variables];
    this.#define(...this.#names, ...variables);
  }
}

/** @throws TypeError with the place of the key in the flow file */
function located<Result>(place: string, run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    throw new TypeError(`${place}: ${errorDetail(error)}`, { cause: error });
  }
}

/** @throws TypeError if `for_each` cannot split the result of the expression */
function checkedList(place: string, list: Expression): Expression {
  if (/^(?:dyn|list|map|optional)/.test(list.type)) return list;
  throw new TypeError(`${place}: expected an expression that returns a list or a map, got ${list.type}`);
}

/** @param payload what has last replaced the payload; absent if the variable `window` is not a step's window */
function checkAfterWindow(expression: Expression, payload: "reading" | "window" | "select" | undefined): void {
  if (payload === "reading" || payload === "window") checkUseOfWindow(expression);
  if (payload === "window") checkAfterTimeWindow(expression);
}

/** @throws TypeError if an expression reads a field of a reading, which would fail for every window */
function checkAfterTimeWindow({ syntax }: Expression): void {
  for (const { op, args } of nodesOf(syntax)) {
    if ((op !== "." && op !== ".?") || args[0].args !== "payload" || ["key", "window"].includes(args[1])) continue;
    throw new TypeError("a window with seconds replaces the payload; use key, window, at, topic or levels");
  }
}

/** @throws TypeError if an expression reads a field of the list `window`, which would fail for every window */
function checkUseOfWindow({ syntax, variables }: Expression): void {
  for (const { op, args } of variables.includes("window") ? nodesOf(syntax) : []) {
    if (op !== "." || args[0].op !== "id" || args[0].args !== "window") continue;
    throw new TypeError(`window is a list of readings; write window.map(x, x.${args[1]}) for a field of each`);
  }
}

/** A missing space after a colon makes a value, which may be a secret, part of its key. */
function shownName(name: string): string {
  return name.includes(":") ? "*" : name;
}

function dependenciesOf(options: StepsOptions | null, step: number): ModuleDependencies | null {
  if (options === null) return null;
  const { dependencies, onShadow } = options;
  return onShadow === undefined ? dependencies : { ...dependencies, onShadow: (reading) => onShadow(step, reading) };
}
