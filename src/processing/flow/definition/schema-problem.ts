import { decodeText } from "../../../foundation/base/mod.ts";
import { isMapping, readYaml } from "../../../foundation/config/mod.ts";
import { Decoder, formatsOf, protoFilesOf } from "../../rules/mod.ts";

/** Returns why the `.proto` files of a flow or a rule cannot be loaded from `directory`, or null. */
export function schemaProblem(content: Uint8Array, directory: string): string | null {
  const { values } = readYaml(decodeText(content));
  try {
    for (const { decode } of [values, values["steps"]].flat().filter(isMapping))
      if (protoFilesOf(decode).length > 0) void new Decoder(formatsOf(decode), { directory, bytesMax: 1 });
    return null;
  } catch (error) {
    if (error instanceof TypeError) return error.message;
    throw error;
  }
}
