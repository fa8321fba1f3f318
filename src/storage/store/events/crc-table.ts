/** Returns the CRC lookup table for a bit-reversed polynomial. */
export function crcTable(reversed: number): Int32Array {
  return Int32Array.from({ length: 256 }, (_, byte) => {
    let value = byte;
    for (let bit = 0; bit < 8; bit++) value = (value >>> 1) ^ ((value & 1) * reversed);
    return value;
  });
}
