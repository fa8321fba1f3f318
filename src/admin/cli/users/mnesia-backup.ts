// Reads a Mnesia backup, in which EMQX exports a table: a `disk_log` file of terms in Erlang's external format.

/** An atom is a string, a binary is a buffer, and a tuple, list or map is an array. */
export type Term = string | Buffer | number | readonly Term[];

const [fileMagic, itemMagic, termVersion] = [0x01_02_03_04, 0x62_57_4c_41, 131];
/** From this size on, an MD5 digest precedes the term. */
const digestFromBytes = 65_528;
/** A user has about ten values, and each access rule of a user up to twenty. */
const valuesPerTermMax = 200_000;

/** @throws RangeError if the file is damaged */
export function* termsOfBackup(file: Buffer): Generator<Term> {
  if (file.readUInt32BE(0) !== fileMagic) throw new RangeError("not a Mnesia backup");
  let at = 8;
  let values = 0;
  const take = (count: number): Buffer => {
    if (at + count > file.length) throw new RangeError("a table is cut off");
    return file.subarray(at, (at += count));
  };
  const integer = (bytes: number): number => take(bytes).readUIntBE(0, bytes);
  const several = (count: number): Term[] => {
    const terms: Term[] = [];
    while (terms.length < count) terms.push(term());
    return terms;
  };
  const bigInteger = (length: number): number => {
    const sign = integer(1) === 0 ? 1 : -1;
    return sign * take(length).reduceRight((sum, byte) => sum * 256 + byte, 0);
  };
  const readers: Readonly<Record<number, () => Term>> = {
    // Numbers
    70: () => take(8).readDoubleBE(),
    97: () => integer(1),
    98: () => take(4).readInt32BE(),
    110: () => bigInteger(integer(1)),
    // Atoms and strings
    100: () => take(integer(2)).toString("latin1"),
    107: () => take(integer(2)).toString("latin1"),
    115: () => take(integer(1)).toString("latin1"),
    118: () => take(integer(2)).toString(),
    119: () => take(integer(1)).toString(),
    // A binary
    109: () => take(integer(4)),
    // A tuple, the empty list, a list without its tail, and a map
    104: () => several(integer(1)),
    106: () => [],
    108: () => several(integer(4) + 1).slice(0, -1),
    116: () => several(integer(4) * 2),
  };
  const term = (): Term => {
    if (++values > valuesPerTermMax) throw new RangeError("a table has a row with too many values");
    const read = readers[integer(1)];
    if (read === undefined) throw new RangeError("a table has an unknown kind of value");
    return read();
  };
  while (at < file.length) {
    const [size, magic] = [integer(4), integer(4)];
    if (size >= digestFromBytes) take(16);
    if (magic !== itemMagic || integer(1) !== termVersion) throw new RangeError("a table is damaged");
    values = 0;
    yield term();
  }
}

/** Counts the rows without decoding them. The first two terms are the header and the schema. */
export function countRows(file: Buffer): number {
  let terms = 0;
  for (let at = 8; at + 8 <= file.length; terms++) {
    const size = file.readUInt32BE(at);
    at += 8 + size + (size >= digestFromBytes ? 16 : 0);
  }
  return Math.max(0, terms - 2);
}

/** Returns the elements of a tuple or list, and nothing for another term. */
export function elementsOf(term: Term | undefined): readonly Term[] {
  return Array.isArray(term) ? (term as readonly Term[]) : [];
}
