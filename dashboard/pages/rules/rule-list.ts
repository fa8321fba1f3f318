import { useRef } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call } from "../../api/client.ts";
import { type Poll, usePoll } from "../../api/poll.ts";
import { perSecond } from "../../ui/format.ts";

/** A rule, with its message rate since the previous poll. The rate is null after the first poll. */
export type Rule = ApiSchemas["Rule"] & { readonly rate: number | null };

/** Polls all rules. The broker reports each sampled message once, so the latest sample is kept here. */
export function useRules(): Poll<readonly Rule[]> {
  const before = useRef({ time: 0, rules: new Map<string, Rule>() });
  return usePoll(async () => {
    const { items } = await call<{ readonly items: readonly ApiSchemas["Rule"][] }>("rules");
    const time = performance.now();
    const rules = items.map((rule) => {
      const known = before.current.rules.get(rule.name);
      const rate = (Math.max(0, countOf(rule) - countOf(known ?? rule)) * 1000) / (time - before.current.time);
      return { ...rule, rate: known === undefined ? null : rate, last: rule.last ?? known?.last ?? null };
    });
    before.current = { time, rules: new Map(rules.map((rule) => [rule.name, rule])) };
    return rules;
  }, 2000);
}

function countOf({ passed, changed, dropped, refused }: ApiSchemas["Rule"]): number {
  return passed + changed + dropped + refused;
}

/** A rate that may not be known yet. */
export function rateText(rate: number | null): string {
  return rate === null ? "–" : perSecond(rate);
}
