import { attachedSummary, errorDetail, isError, withSummary } from "../../../foundation/base/mod.ts";
import { cborDecoder } from "./cbor.ts";
import { bufferOf, undecodable } from "./decoded-value.ts";
import { decompress } from "./decompress.ts";
import type { Format } from "./formats.ts";
import { messagePackDecoder } from "./message-pack.ts";
import { ProtoSchema } from "./proto-schema.ts";
import { decodeProtobuf } from "./protobuf.ts";
import { endPreviousBirth, type MessageContext, SparkplugDecoder } from "./sparkplug.ts";
import {
  decodeBase64,
  decodeBoolean,
  decodeHex,
  decodeJson,
  decodeNumber,
  decodePlain,
  decodeText,
} from "./text-formats.ts";
import { ValueLimit } from "./value-limit.ts";
import { schemaPathOf } from "./schema-copy.ts";

export interface DecoderOptions {
  /** Base directory for the paths of `.proto` files. */
  readonly directory: string;
  /** Size limit of the input, and of decompressed data. */
  readonly bytesMax: number;
  /** Absent: the default limit on values. */
  readonly limit?: ValueLimit | undefined;
}

/** A decoded payload. */
export interface Decoded {
  readonly value: unknown;
  /** True if the last format was base64, hex or gzip: `value` is then a new payload that has not been parsed. */
  readonly isUnparsed: boolean;
}

type Stage = (bytes: Buffer, context: MessageContext | null) => unknown;

const textStages = {
  base64: decodeBase64,
  hex: decodeHex,
  text: decodeText,
  number: decodeNumber,
  boolean: decodeBoolean,
  plain: decodePlain,
} as const;

/** Decodes payloads with a chain of formats. It loads only the libraries that these formats need. */
export class Decoder {
  readonly #stages: readonly (readonly [name: string, run: Stage])[];
  readonly #bytesMax: number;
  readonly #isUnparsed: boolean;
  readonly #isSparkplug: boolean;
  #schema: ProtoSchema | null = null;

  /** @throws TypeError if a `.proto` file is missing or invalid */
  constructor(formats: readonly Format[], options: DecoderOptions) {
    const last = formats.at(-1);
    this.#bytesMax = options.bytesMax;
    this.#isUnparsed = last === "base64" || last === "hex" || last === "gzip";
    this.#isSparkplug = last === "sparkplug";
    this.#stages = formats.map((one) => [typeof one === "string" ? one : "protobuf", this.#stageOf(one, options)]);
  }

  /**
   * @param context required for Sparkplug
   * @throws TypeError that names the format and the problem. Its summary does not quote the payload
   */
  decode(payload: Uint8Array, context: MessageContext | null = null): Decoded {
    if (this.#isSparkplug && context !== null) endPreviousBirth(context);
    let value: unknown = payload;
    for (const [name, run] of this.#stages) {
      try {
        value = run(this.#inputOf(value), context);
      } catch (error) {
        const summary = isError(error) ? attachedSummary(error) : null;
        const text = summary === null ? `malformed data: ${errorDetail(error).slice(0, 200)}` : errorDetail(error);
        const prefix = `cannot decode ${name}: `;
        throw withSummary(new TypeError(prefix + text, { cause: error }), prefix + (summary ?? "malformed data"));
      }
    }
    return { value, isUnparsed: this.#isUnparsed };
  }

  /**
   * Reloads `.proto` files that have changed.
   * @throws TypeError once for each invalid version, in which case the previous version stays in use
   */
  refresh(): void {
    this.#schema?.refresh();
  }

  /** The paths of the `.proto` files, with their imports. */
  get schemaPaths(): readonly string[] {
    return this.#schema?.paths ?? [];
  }

  /** True while the latest version of a `.proto` file is invalid. */
  get isOutdated(): boolean {
    return this.#schema?.isOutdated === true;
  }

  #inputOf(value: unknown): Buffer {
    const bytes = typeof value === "string" ? Buffer.from(value) : value;
    if (!(bytes instanceof Uint8Array)) throw undecodable("the input is neither a string nor bytes");
    if (bytes.length > this.#bytesMax) throw undecodable(`the data is larger than ${this.#bytesMax} bytes`);
    return bufferOf(bytes);
  }

  #stageOf(format: Format, { directory, bytesMax, limit = new ValueLimit() }: DecoderOptions): Stage {
    const valuesMax = limit.binaryValuesMax(bytesMax);
    if (typeof format !== "string") {
      const schema = new ProtoSchema(schemaPathOf(directory, format.protobuf), format.message);
      this.#schema = schema;
      return (bytes) => decodeProtobuf(schema.type, bytes, valuesMax);
    }
    if (format === "json") return (bytes) => decodeJson(bytes, limit);
    if (format === "gzip") return (bytes) => decompress(bytes, bytesMax);
    if (format === "cbor") return cborDecoder(valuesMax);
    if (format === "msgpack") return messagePackDecoder(valuesMax);
    if (format !== "sparkplug") return textStages[format];
    const decoder = new SparkplugDecoder(bytesMax, limit);
    return (bytes, context) => {
      if (context === null) throw undecodable("this format requires the decode key of a flow or rule");
      return decoder.decode(bytes, context);
    };
  }
}
