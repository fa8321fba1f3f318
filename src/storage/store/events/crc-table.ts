/** Returns eight tables of 256 entries for a bit-reversed polynomial: table N is for a byte that N zeros follow. */
export function crcTables(reversed: number): Int32Array {
  const tables = new Int32Array(8 * 256);
  for (let at = 0; at < tables.length; at++) {
    let value = at < 256 ? at : (tables[at - 256] as number);
    for (let bit = 0; bit < 8; bit++) value = (value >>> 1) ^ ((value & 1) * reversed);
    tables[at] = value;
  }
  return tables;
}
