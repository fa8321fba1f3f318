import { parseTemplate } from "./pattern-template.ts";
import { Action, type Rule } from "./rule.ts";
import { conditions } from "./subject.ts";

const actionsByAccess: Readonly<Record<string, number>> = {
  read: Action.receive,
  write: Action.publish,
  readwrite: Action.publish | Action.receive,
  deny: Action.publish | Action.receive,
};

/** mosquitto's evaluation order: the user's deny lines, the user's other lines, deny patterns, other patterns. */
export const rankOf = {
  subscribe: 0,
  "deny topic": 1,
  "allow topic": 2,
  guard: 3,
  "deny pattern": 4,
  "allow pattern": 5,
} as const;

/** Parses a `topic` or `pattern` line in the section of `user`. Returns the rule or an error message. */
export function mosquittoRule(
  fields: { readonly keyword: "topic" | "pattern"; readonly rest: string },
  user: string | null,
  at: { readonly line: number; readonly text: string },
): Rule | string {
  const space = fields.rest.indexOf(" ");
  const access = space < 0 ? null : fields.rest.slice(0, space);
  const topic = space < 0 ? fields.rest : fields.rest.slice(space).trimStart();
  const actions = access === null ? actionsByAccess["readwrite"] : actionsOf(access);
  if (actions === undefined) return "expected read, write, readwrite or deny";
  const isPattern = fields.keyword === "pattern";
  const topics = parseTemplate(topic, { names: isPattern, strict: false, dollarToo: false });
  if (typeof topics === "string") return topics;
  const userConditions = user === null ? conditions({ anonymous: true }) : conditions({ users: new Set([user]) });
  const effect = access === "deny" ? "deny" : "allow";
  return {
    effect,
    actions,
    topics,
    who: isPattern ? conditions({}) : userConditions,
    rank: rankOf[`${effect} ${fields.keyword}`],
    ...at,
  };
}

function actionsOf(access: string): number | undefined {
  return Object.hasOwn(actionsByAccess, access) ? actionsByAccess[access] : undefined;
}
