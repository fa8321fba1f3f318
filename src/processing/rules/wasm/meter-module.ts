import { Opcode, readInstruction } from "./instruction.ts";
import {
  askedExport,
  dataExport,
  debtExport,
  fuelExport,
  globalExport,
  type GuestExport,
  guestExports,
  memoryFullExport,
  pagesExport,
  startExport,
  tablesExport,
  timerExport,
  warmUpExport,
} from "./guest-exports.ts";
import { chargeCode, type Meter, meterFunction } from "./meter-function.ts";
import {
  fueledBytesMax,
  fuelReserve,
  limitTables,
  type ModuleLimits,
  pageFuelDefault,
  readMemory,
} from "./module-limits.ts";
import { type FunctionType, readTypes, readValueType, typeText, type ValueType, writeType } from "./module-types.ts";
import { writePassiveData } from "./passive-data.ts";
import { warmedModuleBytesMax, warmUpFunction } from "./warm-up-function.ts";
import { ModuleError, signed, WasmReader, WasmWriter } from "./wasm-bytes.ts";

/** Section ids (core specification, 5.5.2), in the order in which they appear in a module. */
const Section = {
  type: 1,
  import: 2,
  function: 3,
  table: 4,
  memory: 5,
  tag: 13,
  global: 6,
  export: 7,
  start: 8,
  element: 9,
  dataCount: 12,
  code: 10,
  data: 11,
} as const;

/** How many functions and globals a module imports; its own are numbered after them. */
export interface ImportCounts {
  readonly functions: number;
  readonly globals: number;
}

/** An instrumented module. */
export interface MeteredModule {
  readonly bytes: Uint8Array<ArrayBuffer>;
  /** True if memory and exported globals are the module's entire state, provided that it does not change a table. */
  readonly hasImage: boolean;
  /** How many functions the warm-up export can call. */
  readonly warmUpCount: number;
  readonly memoryPagesMax: number;
}

type Sections = ReadonlyMap<number, readonly [start: number, end: number]>;

/**
 * Rewrites a valid module to limit its run time and memory, which V8 cannot do.
 *
 * A global counts down the fuel (`meterFunction`). Each exported function gets a wrapper that refills the fuel; the
 * module's own code cannot reference the wrappers. Exports that the host does not call are removed, and so are custom
 * sections, whose code offsets would be wrong.
 *
 * @throws ModuleError if the module uses an unsupported feature
 */
export function meterModule(bytes: Uint8Array, imports: ImportCounts, limits: ModuleLimits): MeteredModule {
  const sections = findSections(bytes);
  const reader = (id: number): WasmReader => new WasmReader(bytes, ...(sections.get(id) ?? [0, 0]));
  const types = readTypes(reader(Section.type));
  const functions = sections.has(Section.function) ? readNumbers(reader(Section.function)) : [];
  const exported = readExports(reader(Section.export));
  const functionCount = imports.functions + functions.length;
  const globals = sections.has(Section.global) ? readGlobals(reader(Section.global)) : [];
  const hasImage = !globals.some(({ isMutable, type }) => isMutable && !numbers.has(type));
  const meter: Meter = {
    fuel: imports.globals + globals.length,
    chargeBytes: functionCount,
    chargeEntries: functionCount + 1,
    pages: imports.globals + globals.length + 1,
    askedPages: imports.globals + globals.length + 2,
    growMemory: functionCount + 2,
    tablesChanged: imports.globals + globals.length + 3,
    isWeighted: limits.isWeighted === true,
    debt: imports.globals + globals.length + 4,
    memoryFull: imports.globals + globals.length + 5,
    checkpoint: imports.globals + globals.length + 6,
    checkTime: limits.time === undefined ? null : functionCount + 3,
  };
  const memory = readMemory(reader(Section.memory), limits);
  const tables = sections.has(Section.table) ? reader(Section.table).u32() : 0;
  const declared = { types, tables, functions, first: imports.functions, limits, memoryPagesMax: memory.maximum };
  const added = addedFunctions(exported, meter, declared);
  if (sections.has(Section.start)) added.push(startFunction(reader(Section.start).u32(), meter, limits));
  const data = new WasmWriter();
  if (sections.has(Section.data)) {
    added.push({ name: dataExport, type: noValues, body: writePassiveData(reader(Section.data), data) });
  }
  const warmed = bytes.length > warmedModuleBytesMax ? [] : functions.map((type) => types[type] ?? noValues);
  const warmUp = warmUpFunction(warmed, imports.functions, meter);
  added.push({ name: warmUpExport, type: { parameters: ["i32"], results: [] }, body: warmUp.body });

  const output = new WasmWriter().raw(0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0);
  for (const id of Object.values(Section)) {
    const content = new WasmWriter();
    if (id === Section.type) {
      content.u32(types.length + added.length + 1).bytes(restOf(reader(id)));
      writeType(content, { parameters: [], results: ["i32"] });
      for (const { type } of added) writeType(content, type);
    } else if (id === Section.function) {
      content.u32(functions.length + added.length).bytes(restOf(reader(id)));
      for (const index of added.keys()) content.u32(types.length + 1 + index);
    } else if (id === Section.global) {
      content.u32(globals.length + 7);
      if (globals.length > 0) content.bytes(restOf(reader(id)));
      content.raw(0x7e, 1, 0x42, ...signed(limits.startFuel), 0x0b);
      content.raw(0x7f, 1, 0x41, ...signed(memory.initial), 0x0b);
      content.raw(0x7f, 1, 0x41, 0, 0x0b).raw(0x7f, 1, 0x41, 0, 0x0b);
      content.raw(0x7e, 1, 0x42, 0, 0x0b).raw(0x7f, 1, 0x41, 0, 0x0b).raw(0x7e, 1, 0x42, 0, 0x0b);
    } else if (id === Section.export) {
      const shown = globals.flatMap(({ isMutable, type }, index) => (isMutable && numbers.has(type) ? [index] : []));
      // Plus the memory, the added table and six of the added globals.
      content.u32(added.filter(({ name }) => name !== null).length + 8 + shown.length);
      content.name(timerExport).raw(1).u32(tables);
      writeExports(content, added, meter, exported.get("memory"));
      for (const index of shown)
        content
          .name(`${globalExport}${index}`)
          .raw(3)
          .u32(imports.globals + index);
    } else if (id === Section.element) writeElements(content, reader(id), reader(Section.export));
    else if (id === Section.code) {
      const code = reader(id);
      const count = code.u32();
      content.u32(count + added.length);
      const branches = Array.from({ length: count }, () => meterFunction(code, meter, content));
      if (meter.checkTime !== null) output.section(0, unlikelyBranches(branches, imports.functions));
      for (const { body } of added) content.sized(body);
    } else if (id === Section.dataCount) {
      // The added data loader needs this section, even if the module had none.
      if (!sections.has(Section.data)) continue;
      content.u32(reader(Section.data).u32());
    } else if (id === Section.data && sections.has(id)) content.append(data);
    else if (id === Section.table) limitTables(reader(id), content);
    else if (!sections.has(id) || id === Section.start) continue;
    else if (id === Section.memory) content.raw(1, 1).u32(memory.initial).u32(memory.maximum);
    else content.bytes(bytes.subarray(...(sections.get(id) ?? [0, 0])));
    output.section(id, content);
  }
  return { bytes: output.result(), hasImage, warmUpCount: warmUp.count, memoryPagesMax: memory.maximum };
}

/**
 * Generates the custom section that marks branches as unlikely. Otherwise V8 saves registers for each time check.
 * @param branches the offsets in each function, starting at function index `first`
 */
function unlikelyBranches(branches: readonly (readonly number[])[], first: number): WasmWriter {
  const content = new WasmWriter().name("metadata.code.branch_hint").u32(branches.length);
  for (const [index, offsets] of branches.entries()) {
    content.u32(first + index).u32(offsets.length);
    for (const offset of offsets) content.u32(offset).raw(1, 0);
  }
  return content;
}

interface Global {
  readonly type: ValueType;
  readonly isMutable: boolean;
}

/** Types whose values JavaScript can read and send to another thread. */
const numbers: ReadonlySet<ValueType> = new Set(["i32", "i64", "f32", "f64"]);

function readGlobals(reader: WasmReader): Global[] {
  return Array.from({ length: reader.u32() }, () => {
    const type = readValueType(reader);
    const isMutable = reader.byte() === 1;
    while (readInstruction(reader) !== Opcode.end);
    return { type, isMutable };
  });
}

function findSections(bytes: Uint8Array): Sections {
  const sections = new Map<number, readonly [number, number]>();
  const reader = new WasmReader(bytes, 8, bytes.length);
  const known = new Set<number>(Object.values(Section));
  while (reader.at < reader.end) {
    const id = reader.byte();
    const size = reader.u32();
    const start = reader.at;
    reader.skip(size);
    if (id === 0) continue;
    if (!known.has(id)) throw new ModuleError(`has a section that is not supported (${id})`);
    sections.set(id, [start, reader.at]);
  }
  return sections;
}

/** The contents of a section after its entry count. */
function restOf(reader: WasmReader): Uint8Array {
  reader.u32();
  return reader.bytes.subarray(reader.at, reader.end);
}

function readNumbers(reader: WasmReader): number[] {
  return Array.from({ length: reader.u32() }, () => reader.u32());
}

interface Export {
  readonly name: string;
  /** 0: function, 2: memory. */
  readonly kind: number;
  readonly index: number;
}

function readAllExports(reader: WasmReader): Export[] {
  if (reader.end === 0) return [];
  return Array.from({ length: reader.u32() }, () => ({
    name: reader.name(),
    kind: reader.byte(),
    index: reader.u32(),
  }));
}

/** The indexes of exported functions and memories, by name. */
function readExports(reader: WasmReader): ReadonlyMap<string, number> {
  const used = readAllExports(reader).filter(({ name, kind }) => kind === (name === "memory" ? 2 : 0));
  return new Map(used.map(({ name, index }) => [name, index]));
}

/**
 * Copies the element segments, and adds one that declares the exported functions. `ref.func` is valid only for a
 * declared function, and the exports that declared these functions are removed.
 */
function writeElements(content: WasmWriter, elements: WasmReader, exports: WasmReader): void {
  if (elements.end === 0) content.u32(1);
  else content.u32(elements.u32() + 1).bytes(elements.bytes.subarray(elements.at, elements.end));
  const functions = readAllExports(exports).filter(({ kind }) => kind === 0);
  content.raw(3, 0).u32(functions.length);
  for (const { index } of functions) content.u32(index);
}

const noValues: FunctionType = { parameters: [], results: [] };

interface AddedFunction {
  /** The export name; null for internal functions. */
  readonly name: GuestExport | typeof startExport | typeof dataExport | typeof warmUpExport | null;
  readonly type: FunctionType;
  readonly body: WasmWriter;
}

interface Declared {
  readonly types: readonly FunctionType[];
  /** The type index of each function, starting at function index `first`. */
  readonly functions: readonly number[];
  readonly first: number;
  /** The number of tables, which is the index of the added table. */
  readonly tables: number;
  readonly limits: ModuleLimits;
  readonly memoryPagesMax: number;
}

/** Generates a function that charges for a length and returns it. `shift` converts the length to fuel units. */
function chargingFunction(meter: Meter, shift: readonly number[]): AddedFunction {
  // local.get 0, as an i64.
  const units = [0x20, 0, 0xad, ...shift];
  const body = new WasmWriter().u32(0).append(chargeCode(meter, units)).raw(0x20, 0, 0x0b);
  return { name: null, type: { parameters: ["i32"], results: ["i32"] }, body };
}

/**
 * Generates the replacement for memory.grow. Preallocated pages are free. Other pages cost fuel, because their page
 * faults take much longer than the instructions that cause them. Without enough fuel the function returns -1 instead of
 * trapping, because many allocators first request double what they need and then retry with less.
 */
function growingFunction(meter: Meter, { limits, memoryPagesMax }: Declared): AddedFunction {
  const { pageFuel = pageFuelDefault } = limits;
  const refuse = [0x41, 0x7f, 0x0f];
  const body = new WasmWriter().raw(1, 1, 0x7e).raw(0x23).u32(meter.pages);
  // The new page count, as an i64. Return -1 if it exceeds the limit (i64.gt_s).
  body.raw(0xad, 0x20, 0, 0xad, 0x7c, 0x22, 1);
  body.raw(0x42, ...signed(memoryPagesMax), 0x55, 0x04, 0x40);
  body.raw(0x41, 1, 0x24).u32(meter.memoryFull);
  body.raw(...refuse, 0x0b);
  // Subtract the allocated pages (memory.size) to get the missing pages, if any.
  body.raw(0x20, 1, 0x3f, 0, 0xad, 0x7d, 0x22, 1, 0x42, 0, 0x55, 0x04, 0x40);
  // If there is not enough fuel (i64.lt_s), record the request so that the host preallocates it.
  const price = [0x20, 1, 0x42, ...signed(pageFuel), 0x7e];
  body
    .raw(0x23)
    .u32(meter.fuel)
    .raw(...price, 0x53, 0x04, 0x40);
  body
    .raw(0x23)
    .u32(meter.pages)
    .raw(0x20, 0, 0x6a, 0x24)
    .u32(meter.askedPages)
    .raw(...refuse, 0x0b);
  body.raw(0x20, 1, 0xa7, 0x40, 0, 0x41, 0x7f, 0x46, 0x04, 0x40, ...refuse, 0x0b);
  body.append(chargeCode(meter, price)).raw(0x0b);
  // Return the previous page count.
  body.raw(0x23).u32(meter.pages).raw(0x23).u32(meter.pages).raw(0x20, 0, 0x6a, 0x24).u32(meter.pages).raw(0x0b);
  return { name: null, type: { parameters: ["i32"], results: ["i32"] }, body };
}

/** Fuel between two time checks: microseconds of ordinary code, and a few milliseconds of cache misses. */
const sliceFuel = 32_768;

/** Takes the fuel from the stack, and sets the next checkpoint to `max(fuel - sliceFuel, 0)`. */
function setFuel(body: WasmWriter, { fuel, checkpoint, checkTime }: Meter): WasmWriter {
  body.raw(0x24).u32(fuel);
  if (checkTime === null) return body;
  const slice = [0x42, ...signed(sliceFuel)];
  body
    .raw(0x23)
    .u32(fuel)
    .raw(...slice, 0x7d, 0x42, 0);
  return body
    .raw(0x23)
    .u32(fuel)
    .raw(...slice, 0x55, 0x1b, 0x24)
    .u32(checkpoint);
}

/** Generates the function that traps if the fuel is negative or the host reports that the call is late. */
function timeCheckFunction(meter: Meter, { types, tables }: Declared): AddedFunction {
  const trapIf = [0x04, 0x40, 0x00, 0x0b];
  const body = new WasmWriter().raw(1, 1, 0x7e, 0x23).u32(meter.fuel);
  body.raw(0x22, 0, 0x42, 0, 0x53, ...trapIf);
  // The fuel is -1 during the host's check, so that a module gains nothing by catching a stack overflow in it.
  body.raw(0x42, 0x7f, 0x24).u32(meter.fuel);
  // call_indirect, with the first added type.
  body.raw(0x41, 0, 0x11).u32(types.length).u32(tables);
  return { name: null, type: noValues, body: setFuel(body.raw(...trapIf, 0x20, 0), meter).raw(0x0b) };
}

function addedFunctions(exported: ReadonlyMap<string, number>, meter: Meter, declared: Declared): AddedFunction[] {
  const added = [
    // One unit per 16 bytes (i64.shr_u by 4), and 8 units per table entry (i64.shl by 3).
    chargingFunction(meter, [0x42, 4, 0x88]),
    chargingFunction(meter, [0x42, 3, 0x86]),
    growingFunction(meter, declared),
    timeCheckFunction(meter, declared),
  ];
  for (const [name, { needed, ...type }] of Object.entries(guestExports)) {
    const index = exported.get(name);
    if (index === undefined) {
      if (needed) throw new ModuleError(`exports no function ${name}`);
      continue;
    }
    const own = declared.types[declared.functions[index - declared.first] ?? -1];
    if (own === undefined || typeText(own) !== typeText(type)) {
      const found = own === undefined ? "imported" : `of the type ${typeText(own)}`;
      throw new ModuleError(`exports ${name}, which is ${found}; expected ${typeText(type)}`);
    }
    added.push({ name: name as GuestExport, type, body: wrapperFor(index, name, meter, declared.limits) });
  }
  return added;
}

function startFunction(index: number, meter: Meter, { startFuel }: ModuleLimits): AddedFunction {
  const body = setFuel(new WasmWriter().raw(0, 0x42, ...signed(startFuel)), meter);
  return { name: startExport, type: noValues, body: body.raw(0x10).u32(index).raw(0x0b) };
}

/** Generates a wrapper that refills the fuel and calls the module's own function with the same arguments. */
function wrapperFor(index: number, name: string, meter: Meter, limits: ModuleLimits): WasmWriter {
  const { fuel, fuelPerByte = 0, startFuel, stateFuel = startFuel } = limits;
  const once = name === "_initialize" || name === "akasa_1_load" ? startFuel : stateFuel;
  const usesReserve = limits.hasReserve === true && (name === "akasa_1_run" || name === "akasa_1_alloc");
  const count = guestExports[name as GuestExport].parameters.length;
  // One i64 local follows the parameters.
  const body = new WasmWriter().raw(1, 1, 0x7e, 0x41, 0, 0x24).u32(meter.memoryFull);
  if (name === "akasa_1_run") {
    // Fuel is per message. The input begins with the message count.
    body.raw(0x20, 0, 0x35, 2, 0, 0x42, ...signed(fuel), 0x7e);
    // Add min(input size, fueledBytesMax) * fuelPerByte: i32.lt_u, select, i64.extend_i32_u, i64.mul, i64.add.
    const bytesAndMax = [0x20, 1, 0x41, ...signed(fueledBytesMax)];
    body.raw(...bytesAndMax, ...bytesAndMax, 0x49, 0x1b, 0xad, 0x42, ...signed(fuelPerByte), 0x7e, 0x7c);
  } else body.raw(0x42, ...signed(name === "akasa_1_alloc" ? fuel : once));
  if (usesReserve) addReserve(body, meter, count);
  setFuel(body, meter);
  for (let parameter = 0; parameter < count; parameter++) body.raw(0x20, parameter);
  body.raw(0x10).u32(index);
  if (usesReserve) settleReserve(body, meter, count);
  return body.raw(0x0b);
}

/** Adds `capacity - debt` to the fuel on the stack, and keeps the reserve's capacity in a local. */
function addReserve(body: WasmWriter, meter: Meter, local: number): void {
  const { base, perPage, pagesMax } = fuelReserve;
  // capacity = min(pages, pagesMax) * perPage + base
  for (let copy = 0; copy < 2; copy++)
    body
      .raw(0x23)
      .u32(meter.pages)
      .raw(0x41, ...signed(pagesMax));
  body.raw(0x49, 0x1b, 0xad, 0x42, ...signed(perPage), 0x7e, 0x42, ...signed(base), 0x7c, 0x22, local);
  body.raw(0x7c, 0x23).u32(meter.debt).raw(0x7d);
}

/** Sets the debt to `max(capacity - fuel, 0)`. */
function settleReserve(body: WasmWriter, meter: Meter, local: number): void {
  body.raw(0x20, local, 0x23).u32(meter.fuel).raw(0x7d, 0x22, local);
  body.raw(0x42, 0, 0x20, local, 0x42, 0, 0x55, 0x1b, 0x24).u32(meter.debt);
}

function writeExports(
  content: WasmWriter,
  added: readonly AddedFunction[],
  meter: Meter,
  memory: number | undefined,
): void {
  if (memory === undefined) throw new ModuleError(`exports no memory: expected an export named "memory"`);
  content.name("memory").raw(2).u32(memory);
  content.name(fuelExport).raw(3).u32(meter.fuel);
  content.name(debtExport).raw(3).u32(meter.debt);
  content.name(pagesExport).raw(3).u32(meter.pages);
  content.name(askedExport).raw(3).u32(meter.askedPages);
  content.name(memoryFullExport).raw(3).u32(meter.memoryFull);
  content.name(tablesExport).raw(3).u32(meter.tablesChanged);
  for (const [index, { name }] of added.entries()) {
    if (name !== null)
      content
        .name(name)
        .raw(0)
        .u32(meter.chargeBytes + index);
  }
}
