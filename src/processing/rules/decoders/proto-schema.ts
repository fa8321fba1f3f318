import { dirname, isAbsolute, join } from "node:path";
import type { NamespaceBase, Root, Type } from "protobufjs";

import { errorDetail, fileExists, fileSignatureSync, readTextFile } from "../../../foundation/base/mod.ts";
import { sparseMap } from "./decoded-value.ts";
import { loadProtobuf, loadWellKnownFile } from "./libraries.ts";

const fileBytesMax = 4 * 1024 * 1024;
const filesMax = 1000;

/** A message type from a `.proto` file and its imports. */
export class ProtoSchema {
  /** True if the last reload has failed. */
  isOutdated = false;
  readonly #path: string;
  readonly #message: string | null;
  /** The signature of each file at the last attempt to read it. */
  #files = new Map<string, string>();
  #pathsInUse: readonly string[];
  #type: Type;

  /**
   * @param message may be null if the file defines only one message type
   * @throws TypeError if a file is missing or invalid, or lacks the type
   */
  constructor(path: string, message: string | null) {
    this.#path = path;
    this.#message = message;
    this.#type = this.#read();
    this.#pathsInUse = [...this.#files.keys()];
  }

  /** The files of the version in use, and of the last attempt to read a version. */
  get paths(): readonly string[] {
    return [...this.#pathsInUse, ...this.#files.keys()];
  }

  get type(): Type {
    return this.#type;
  }

  /**
   * Reads the files again if one of them has changed.
   * @throws TypeError once for each invalid version, in which case the previous type stays in use
   */
  refresh(): void {
    if ([...this.#files].every(([path, signature]) => fileSignatureSync(path) === signature)) return;
    this.isOutdated = true;
    this.#type = this.#read();
    this.#pathsInUse = [...this.#files.keys()];
    this.isOutdated = false;
  }

  #read(): Type {
    const { Root } = loadProtobuf();
    const root = new Root();
    this.#files = new Map();
    const imports = this.#parse(this.#path, root);
    const own = typesIn(root);
    const seen = new Set<string>();
    for (let next = imports.pop(); next !== undefined; next = imports.pop()) {
      const wellKnown = wellKnownFile(next.name);
      const path = wellKnown === null ? this.#locate(next) : next.name;
      if (seen.has(path) || path === this.#path) continue;
      if (seen.add(path).size > filesMax) throw new TypeError(`${this.#path}: imports more than ${filesMax} files`);
      if (wellKnown === null) imports.push(...this.#parse(path, root));
      else root.addJSON(wellKnown);
    }
    inFile(this.#path, () => root.resolveAll());
    typesIn(root).forEach(useSparseMaps);
    return this.#select(own, typesIn(root));
  }

  /** The library's own loader reads neither a BOM nor UTF-16, and resolves imports only from the importing file. */
  #parse(path: string, root: Root): Import[] {
    this.#files.set(path, fileSignatureSync(path));
    const { imports = [], weakImports = [] } = inFile(path, () =>
      loadProtobuf().parse(readTextFile(path, { bytesMax: fileBytesMax }), root, { keepCase: true }),
    );
    return [...imports, ...weakImports].map((name) => ({ name, importer: path }));
  }

  /** Imports are relative to the root of a source tree, which is the importing file's directory or an ancestor. */
  #locate({ name, importer }: Import): string {
    if (name.endsWith(".proto") && !isAbsolute(name)) {
      for (const start of [importer, this.#path]) {
        for (let inner = start; dirname(inner) !== inner; inner = dirname(inner)) {
          const path = join(dirname(inner), name);
          if (fileExists(path)) return path;
          // Its creation must trigger a reload.
          this.#files.set(path, fileSignatureSync(path));
        }
      }
    }
    throw new TypeError(`${importer}: cannot find the imported file ${name}`);
  }

  #select(own: readonly Type[], all: readonly Type[]): Type {
    const wanted = this.#message?.replace(/^\.?/, ".");
    const exact = all.filter(({ fullName }) => fullName === wanted);
    const similar = wanted === undefined ? own : all.filter(({ fullName }) => fullName.endsWith(wanted));
    const [type, other] = exact.length > 0 ? exact : similar;
    if (type !== undefined && other === undefined) return type;
    const names = own.map(({ fullName }) => fullName.slice(1)).join(", ");
    throw new TypeError(`${this.#path}: set \`message\` to one of its message types: ${names}`);
  }
}

interface Import {
  readonly name: string;
  readonly importer: string;
}

function wellKnownFile(name: string): Parameters<Root["addJSON"]>[0] | null {
  if (!name.startsWith("google/protobuf/")) return null;
  const file = name === "google/protobuf/descriptor.proto" ? loadWellKnownFile("descriptor") : null;
  return (file ?? loadProtobuf().common.get(name))?.nested ?? null;
}

/** Gives a type a message class whose maps stay small with numeric keys. */
function useSparseMaps(type: Type): void {
  const names = type.fieldsArray.filter(({ map }) => map).map(({ name }) => name);
  if (names.length === 0) return;
  type.ctor = class extends loadProtobuf().Message {
    constructor() {
      super();
      for (const name of names) Reflect.set(this, name, sparseMap());
    }
  };
}

function typesIn({ nestedArray }: NamespaceBase): Type[] {
  const { Namespace, Type } = loadProtobuf();
  return nestedArray.flatMap((inner) => {
    if (inner instanceof Type) return [inner, ...typesIn(inner)];
    return inner instanceof Namespace ? typesIn(inner) : [];
  });
}

function inFile<Result>(path: string, run: () => Result): Result {
  try {
    return run();
  } catch (error) {
    const text = errorDetail(error);
    throw new TypeError(text.includes(path) ? text : `${path}: ${text}`, { cause: error });
  }
}
