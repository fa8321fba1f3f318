/** An item of a {@link DeadlineHeap}. Only the heap writes the deadline and the index. */
export interface HeapItem {
  /** Infinity while the item is not in the heap. */
  deadline: number;
  heapIndex: number;
  /** Among equal deadlines, the smaller number goes first. */
  readonly order?: number;
}

/** A binary min-heap whose items can be rescheduled. Unlike the timer wheel, it is exact between two ticks. */
export class DeadlineHeap<Item extends HeapItem> {
  readonly #items: Item[] = [];

  /** All items. The earliest is first, and the rest have no order. */
  get items(): readonly Item[] {
    return this.#items;
  }

  /** Adds or moves an item. A deadline of Infinity removes the item. */
  set(item: Item, deadline: number): void {
    if (deadline === item.deadline) return;
    if (item.deadline === Infinity) item.heapIndex = this.#items.push(item) - 1;
    item.deadline = deadline;
    const moved = deadline === Infinity ? (this.#items.pop() as Item) : item;
    if (moved.deadline !== Infinity) this.#sift(moved, item.heapIndex);
  }

  /** Removes and returns the earliest item if it is due, and otherwise returns null. */
  takeDue(now: number): Item | null {
    const first = this.#items[0];
    if (first === undefined || first.deadline > now) return null;
    this.set(first, Infinity);
    return first;
  }

  #sift(item: Item, from: number): void {
    let at = from;
    while (at > 0 && isBefore(item, this.#items[(at - 1) >> 1])) at = this.#move((at - 1) >> 1, at);
    for (;;) {
      const left = 2 * at + 1;
      const child = isBefore(this.#items[left + 1], this.#items[left]) ? left + 1 : left;
      if (!isBefore(this.#items[child], item)) break;
      at = this.#move(child, at);
    }
    this.#items[at] = item;
    item.heapIndex = at;
  }

  /** Returns the index that has become free. */
  #move(from: number, to: number): number {
    const item = this.#items[from] as Item;
    this.#items[to] = item;
    item.heapIndex = to;
    return from;
  }
}

function isBefore(one: HeapItem | undefined, other: HeapItem | undefined): boolean {
  if (one === undefined || other === undefined) return false;
  return one.deadline === other.deadline ? (one.order ?? 0) < (other.order ?? 0) : one.deadline < other.deadline;
}
