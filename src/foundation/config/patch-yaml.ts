// Changes the values of a YAML file, and keeps the comments, order and quoting of everything that stays the same.
import { createRequire } from "node:module";
import { isDeepStrictEqual } from "node:util";
import type * as Yaml from "yaml";
import { withLineFeeds } from "../base/mod.ts";
import { isMapping } from "./defaults.ts";
import { readYaml } from "./yaml-source.ts";

type Values = Readonly<Record<string, unknown>>;

const load = createRequire(import.meta.url);

/** Returns `text` with exactly these values. A text that is not valid YAML is replaced. */
export function patchYaml(text: string, values: Values): string {
  const yaml = load("yaml") as typeof Yaml;
  const before = readYaml(text);
  if (before.problems.length > 0) return patchYaml("", values);
  if (isSame(before.values, values)) return text;
  const render = (document: Yaml.Document): string => {
    document.contents = new Patch(yaml, document).apply(document.contents, before.values, values);
    const result = document.toString({ lineWidth: 0, flowCollectionPadding: !/\[[^\s\]]/.test(text) });
    return text.includes("\r\n") ? result.replaceAll("\n", "\r\n") : result;
  };
  const parse = (): Yaml.Document => yaml.parseDocument(withLineFeeds(text), { uniqueKeys: false });
  try {
    const patched = render(parse());
    if (isSame(readYaml(patched).values, values)) return patched;
  } catch {
    // An alias has lost its anchor.
  }
  // A change to an anchored value must not change its aliases.
  const [document, original] = [parse(), parse()];
  const expanded: Yaml.Node[] = [];
  yaml.visit(original, { Alias: (_, alias) => void expanded.push(document.createNode(alias.toJS(original))) });
  yaml.visit(document, { Alias: () => expanded.shift() });
  return render(document);
}

function isSame(one: unknown, other: unknown): boolean {
  return isDeepStrictEqual(one, other, { skipPrototype: true });
}

class Patch {
  readonly #yaml: typeof Yaml;
  readonly #document: Yaml.Document;

  constructor(yaml: typeof Yaml, document: Yaml.Document) {
    this.#yaml = yaml;
    this.#document = document;
  }

  /** Returns the node for `after`. @param before the current value of `node` */
  apply(node: unknown, before: unknown, after: unknown): Yaml.Node {
    const { isNode, isMap, isSeq } = this.#yaml;
    if (isNode(node) && isSame(before, after)) return node;
    if (isMap(node) && isMapping(before) && isMapping(after)) return this.#applyToMap(node, before, after);
    if (isSeq(node) && Array.isArray(before) && Array.isArray(after)) return this.#applyToList(node, before, after);
    const created = this.#document.createNode(after, { aliasDuplicateObjects: false });
    if (!isNode(node)) return created;
    const { comment, commentBefore, spaceBefore } = node;
    return Object.assign(created, { comment, commentBefore, spaceBefore });
  }

  #applyToMap(map: Yaml.YAMLMap, before: Values, after: Values): Yaml.Node {
    const nameOf = ({ key }: Yaml.Pair): string => String(this.#yaml.isScalar(key) ? key.value : key);
    const [first] = map.items;
    map.items = map.items.filter((pair) => Object.hasOwn(after, nameOf(pair)));
    // The comment above the first key is often the heading of the file.
    if (first !== undefined && first !== map.items[0] && this.#yaml.isNode(first.key)) {
      map.commentBefore = [map.commentBefore, first.key.commentBefore].filter(Boolean).join("\n") || null;
    }
    for (const pair of map.items) pair.value = this.apply(pair.value, before[nameOf(pair)], after[nameOf(pair)]);
    const known = new Set(map.items.map(nameOf));
    for (const [name, value] of Object.entries(after)) {
      if (!known.has(name)) map.items.push(this.#document.createPair(name, value));
    }
    return map;
  }

  /** An unchanged item keeps its comments when it moves. A changed item keeps the comments of its position. */
  #applyToList(list: Yaml.YAMLSeq, before: readonly unknown[], after: readonly unknown[]): Yaml.Node {
    const unused = new Set(before.keys());
    const matches = after.map((value) => {
      const index = [...unused].find((candidate) => isSame(before[candidate], value));
      if (index !== undefined) unused.delete(index);
      return index;
    });
    const { items } = list;
    list.items = after.map((value, position) => {
      const index = matches[position] ?? (unused.has(position) ? position : -1);
      return this.apply(items[index], before[index], value);
    });
    return list;
  }
}
