// Node.js has WebAssembly, but its type declarations do not: these are the parts of the JavaScript API used here.

/** A compiled module. */
export interface CompiledModule {
  readonly [compiled]: true;
}

declare const compiled: unique symbol;

/** The memory of an instance. Its buffer is replaced whenever the memory grows. */
export interface WasmMemory {
  readonly buffer: ArrayBuffer;
  /** @throws RangeError if the memory would exceed its maximum */
  grow(pages: number): number;
}

/** A global of an instance. */
export interface WasmGlobal {
  value: number | bigint;
}

/** An import of a module. */
export interface ImportDescriptor {
  readonly module: string;
  readonly name: string;
  readonly kind: string;
}

/** Imports by module name and function name. */
export type ModuleImports = Readonly<Record<string, Readonly<Record<string, unknown>>>>;

interface Api {
  validate(bytes: Uint8Array): boolean;
  readonly Module: {
    new (bytes: Uint8Array): CompiledModule;
    imports(module: CompiledModule): ImportDescriptor[];
  };
  readonly RuntimeError: new () => Error;
  readonly Instance: new (
    module: CompiledModule,
    imports: ModuleImports,
  ) => { readonly exports: Readonly<Record<string, unknown>> };
}

/** The global `WebAssembly` object. */
export const WebAssembly: Api = (globalThis as unknown as { readonly WebAssembly: Api }).WebAssembly;
