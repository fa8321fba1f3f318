/** Validates the `decode` key of flows and rules. */

/** Formats whose result is, or can be, the input of another format. */
const innerFormats = ["base64", "hex", "gzip", "text", "json", "cbor", "msgpack"] as const;
const finalFormats = ["number", "boolean", "plain", "sparkplug"] as const;
const names: readonly string[] = [...innerFormats, ...finalFormats];

export interface ProtobufFormat {
  /** The path of the `.proto` file, as written. */
  readonly protobuf: string;
  /** Null if the file has only one message type. */
  readonly message: string | null;
}

export type Format = (typeof innerFormats)[number] | (typeof finalFormats)[number] | ProtobufFormat;

const chainMax = 8;

/**
 * Returns the formats of a `decode` key, in the order in which they apply.
 * @throws TypeError if the value is invalid
 */
export function formatsOf(value: unknown): readonly Format[] {
  const list: readonly unknown[] = Array.isArray(value) ? value : [value];
  if (list.length === 0 || list.length > chainMax) throw new TypeError(`expected 1 to ${chainMax} formats`);
  const formats = list.map(formatOf);
  const early = formats.slice(0, -1).find((format) => !innerFormats.some((name) => name === format));
  if (early === undefined) return formats;
  throw new TypeError(`${typeof early === "string" ? early : "protobuf"} must be the last format of the list`);
}

/** The paths of the `.proto` files in a valid `decode` key, which may be absent. */
export function protoFilesOf(value: unknown): string[] {
  if (value === undefined) return [];
  return formatsOf(value).flatMap((format) => (typeof format === "string" ? [] : [format.protobuf]));
}

function formatOf(value: unknown): Format {
  if (typeof value === "string" && names.includes(value)) return value as Format;
  if (typeof value !== "object" || value === null || !("protobuf" in value)) {
    throw new TypeError(`expected ${names.join(", ")} or { protobuf: FILE, message: TYPE }`);
  }
  const { protobuf, message = null, ...others } = value as Readonly<Record<string, unknown>>;
  if (Object.keys(others).length > 0) throw new TypeError("expected only the keys protobuf and message");
  if (typeof protobuf !== "string" || !protobuf.endsWith(".proto")) {
    throw new TypeError("protobuf: expected the path of a .proto file");
  }
  if (message !== null && typeof message !== "string") throw new TypeError("message: expected the name of a type");
  return { protobuf, message };
}
