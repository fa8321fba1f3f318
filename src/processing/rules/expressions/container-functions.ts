// The functions of lists, maps and optionals.
import type { Optional } from "@marcbachmann/cel-js";

import type { Functions } from "./function-table.ts";

const sizeOfList = (list: readonly unknown[]): bigint => BigInt(list.length);
const sizeOfMap = (map: object): bigint => BigInt(Object.keys(map).length);

export const containerFunctions: Functions = {
  "size(list): int": sizeOfList,
  "list.size(): int": sizeOfList,
  "size(map): int": sizeOfMap,
  "map.size(): int": sizeOfMap,
  "optional.hasValue(): bool": (optional: Optional) => optional.hasValue(),
  "optional<A>.value(): A": (optional: Optional): unknown => optional.value(),
};
