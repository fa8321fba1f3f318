/** Holds the children of a {@link Branch} that has several. */
export interface ChildTable<Child> {
  readonly isEmpty: boolean;
  add(child: Child): void;
  delete(child: Child): boolean;
}

/**
 * A node of a large tree, with its children. Most nodes have at most one child and need no table, which would take four
 * times the memory of the node.
 */
export interface Branch<Child, Table extends ChildTable<Child>> {
  /** The only child; null if there are none or several. */
  one: Child | null;
  /** All children, if there are several; else null. */
  several: Table | null;
}

/** True if the node has no children. */
export function isLeaf({ one, several }: { readonly one: unknown; readonly several: unknown }): boolean {
  return one === null && several === null;
}

/** Adds a child that the node does not have yet; `makeTable` is called for the second one. */
export function addChild<Child, Table extends ChildTable<Child>>(
  branch: Branch<Child, Table>,
  child: Child,
  makeTable: () => Table,
): void {
  if (isLeaf(branch)) {
    branch.one = child;
    return;
  }
  branch.several ??= makeTable();
  if (branch.one !== null) branch.several.add(branch.one);
  branch.one = null;
  branch.several.add(child);
}

/** Removes a child that the node has. */
export function removeChild<Child, Table extends ChildTable<Child>>(branch: Branch<Child, Table>, child: Child): void {
  branch.one = null;
  branch.several?.delete(child);
  if (branch.several?.isEmpty === true) branch.several = null;
}
