/** Items per chunk at most. Inserting moves up to this many references. */
const chunkMax = 512;

function digitsAt(text: string, start: number): number {
  let end = start;
  while (text.charCodeAt(end) >= 0x30 && text.charCodeAt(end) <= 0x39) end++;
  return end - start;
}

/** Orders names by code unit, but numbers by length first: `pump-2` precedes `pump-10`. Only equal names return 0. */
export function compareNames(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a.charCodeAt(at) === b.charCodeAt(at)) at++;
  const digitsA = digitsAt(a, at);
  const digitsB = digitsAt(b, at);
  const isInNumber = (digitsA > 0 && digitsB > 0) || (at > 0 && digitsAt(a, at - 1) > 0);
  if (isInNumber && digitsA !== digitsB) return digitsA - digitsB;
  return (at < a.length ? a.charCodeAt(at) : -1) - (at < b.length ? b.charCodeAt(at) : -1);
}

/**
 * Items with distinct names in the order of {@link compareNames}, with access by position. The items are kept in
 * chunks, so that 100,000 siblings never have to be sorted or moved in one step.
 */
export class SortedList<Item extends { readonly name: string }> {
  #size = 0;
  /** No chunk is empty. */
  readonly #chunks: Item[][] = [];

  get size(): number {
    return this.#size;
  }

  get(name: string): Item | undefined {
    const chunk = this.#chunks[this.#chunkOf(name)];
    const item = chunk?.[positionIn(chunk, name)];
    return item?.name === name ? item : undefined;
  }

  /** Adds an item whose name is not in the list. */
  add(item: Item): void {
    const index = this.#chunkOf(item.name);
    const chunk = this.#chunks[index];
    this.#size++;
    if (chunk === undefined) {
      this.#chunks.push([item]);
      return;
    }
    chunk.splice(positionIn(chunk, item.name), 0, item);
    if (chunk.length > chunkMax) this.#chunks.splice(index + 1, 0, chunk.splice(chunkMax / 2));
  }

  /** Removes an item that is in the list. */
  remove({ name }: Item): void {
    const index = this.#chunkOf(name);
    const chunk = this.#chunks[index] as Item[];
    this.#size--;
    chunk.splice(positionIn(chunk, name), 1);
    if (chunk.length === 0) this.#chunks.splice(index, 1);
  }

  /** The position of an item that is in the list. */
  positionOf({ name }: Item): number {
    const index = this.#chunkOf(name);
    const before = this.#chunks.slice(0, index).reduce((sum, { length }) => sum + length, 0);
    return before + positionIn(this.#chunks[index] as Item[], name);
  }

  /** Iterates from a position on. The list must not change meanwhile. */
  *from(position: number): Generator<Item, void, void> {
    let skip = position;
    for (const chunk of this.#chunks) {
      for (let at = skip; at < chunk.length; at++) yield chunk[at] as Item;
      skip = Math.max(0, skip - chunk.length);
    }
  }

  /** The index of the last chunk that does not begin after the name, or 0. */
  #chunkOf(name: string): number {
    let low = 0;
    for (let high = this.#chunks.length - 1; low < high;) {
      const middle = (low + high + 1) >>> 1;
      if (compareNames(((this.#chunks[middle] as Item[])[0] as Item).name, name) <= 0) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

function positionIn(chunk: readonly { readonly name: string }[], name: string): number {
  let low = 0;
  for (let high = chunk.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (compareNames((chunk[middle] as { readonly name: string }).name, name) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
