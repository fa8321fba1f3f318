// Puts the rules and bans of an EMQX export into effect before its users can connect, and reports what stays behind.

import { shellWord, systemClock } from "../../../foundation/base/mod.ts";
import type { OperatorBan } from "../../../mqtt/admission/mod.ts";
import type { WantedUser } from "../../../security/authentication/mod.ts";
import {
  Action,
  forbidRank,
  isMosquittoText,
  openOnPurpose,
  parseRuleLine,
  type Rule,
  tokensOf,
} from "../../../security/authorization/mod.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import { type ApiOptions, callApi, listItems } from "../api-connection.ts";
import { ask, confirm, confirmOnTerminal, type ConfirmOptions } from "../confirm.ts";
import { counted } from "../output/counted.ts";
import { safeText } from "../safe-text.ts";
import { ruleWord } from "./emqx-restrictions.ts";
import type { ExportRest } from "./emqx-users.ts";

/** The lines that precede the file's own allow rules, and the lines that end the file. */
interface Rules {
  readonly first: readonly string[];
  readonly last: readonly string[];
}

type RuleChange =
  | { readonly ok: true; readonly text: string; readonly tag: string; readonly risk: string | null }
  | { readonly ok: false; readonly error: string };

const heading = "# Imported from EMQX";
const lockOutRisk = "the clients of these grants will be denied until you add allow rules for them";
const secondsMax = 0xffff_ffff;

/** @throws CommandError if the operator does not agree, or if a change fails */
export async function importRestrictions(
  rest: ExportRest,
  superusers: readonly WantedUser[],
  { tenant, ...options }: ApiOptions & ConfirmOptions & { readonly path?: string },
): Promise<void> {
  const { restrictions, messages, others } = rest;
  const can =
    options.path === undefined
      ? ((await (await callApi(options, "/capabilities")).json()) as ApiSchemas["Capabilities"])
      : null;
  const lack = (key: string): string => (can === null ? "--path changes only the password file" : `${key} is not set`);
  const fallback =
    restrictions.fallback ?? (await chooseFallback(tenant, { mayAsk: can?.access === true && options.yes !== true }));
  const rules = rulesOf({ rules: restrictions.rules, fallback }, superusers, tenant);
  const lines = [...rules.first, ...rules.last];
  const change: RuleChange =
    can?.access === true && lines.length > 0
      ? await ruleChange(rules, options)
      : { ok: false, error: lack("acl.file") };
  // The ban of an address would also apply to the other tenants.
  const { bans = [], left = [] } = Object.groupBy(restrictions.bans, ({ kind }) =>
    can?.bans === true && (tenant === undefined || kind !== "address") ? "bans" : "left",
  );
  const banCause = can?.bans === true ? "addresses have no tenant" : lack("bans_file");
  const lost =
    printList("warning: restrictions of EMQX that Akasa will not enforce", restrictions.unenforced) +
    (change.ok ? 0 : printList(`warning: access rules that are not imported, because ${change.error}`, lines)) +
    printList(
      `warning: bans that are not imported, because ${banCause}`,
      left.map(({ kind, name }) => `${kind} ${name}`),
    ) +
    printList("warning: acknowledged data that stays in EMQX", messages);
  const general = change.ok
    ? parsed(lines)
        .filter((rule) => isGrant(rule) && rule.who.users === null)
        .map(({ text }) => text)
    : [];
  printList("warning: imported rules that allow topics to any user", general);
  printList("also not imported", [...restrictions.omitted, ...others]);
  const lacksGrants = printList("warning: grants of EMQX that are not imported", restrictions.lostGrants) > 0;
  const locksOut =
    lacksGrants &&
    can?.access === true &&
    (fallback === "deny" || restrictions.deniesLostGrant || (await isClosed(options)));
  const risks = [locksOut ? lockOutRisk : null, change.ok ? change.risk : null].filter((risk) => risk !== null);
  if (risks.length > 0 && options.yes !== true) await confirm(risks.join("; "));
  else
    await confirmOnTerminal(options, () =>
      lost === 0 ? null : "the import leaves these restrictions or messages behind",
    );
  if (change.ok) {
    const file = { type: "text/plain", content: new TextEncoder().encode(change.text) };
    await callApi(options, "/access", { method: "PUT", file, headers: { "if-match": change.tag } });
    process.stderr.write(
      `imported ${counted(lines.length, "access rule")}, for existing users too; akasa access lists them\n`,
    );
    if (parsed(rules.first).some(deniesWiderFilters))
      process.stderr.write("unlike in EMQX, a denied topic also denies wider subscriptions, such as #\n");
  }
  if (bans.length > 0) await addBans(bans, tenant === undefined ? options : { ...options, tenant });
}

/** EMQX exports only the settings that were changed at run time, so `no_match` is often missing. */
async function chooseFallback(
  tenant: string | undefined,
  { mayAsk }: { readonly mayAsk: boolean },
): Promise<"deny" | null> {
  process.stderr.write(
    "akasa: warning: the file lacks no_match, so the import does not deny the topics that no rule matches\n" +
      `  if emqx.conf denies them, run: akasa access add deny all ${shellWord("#")}${tenant === undefined ? "" : ` tenant=${tenant}`}\n`,
  );
  return mayAsk && (await ask("deny these topics now?")) ? "deny" : null;
}

/** A final `{allow, all}` is left to `acl.default`, so that it opens nothing for the broker's other users. */
function rulesOf(
  { rules, fallback }: Pick<ExportRest["restrictions"], "rules" | "fallback">,
  superusers: readonly WantedUser[],
  tenant: string | undefined,
): Rules {
  const scoped = (line: string, name = tenant): string => (name === undefined ? line : `${line} tenant=${name}`);
  const last = fallback === "deny" ? [scoped("deny all #")] : [];
  const exempt = rules.length + last.length === 0 ? [] : superusers;
  const exemptions = exempt.flatMap((user) =>
    ["all #", "subscribe $SYS/#"].map((request) =>
      scoped(`allow ${request} user=${ruleWord(user.userName)}`, user.tenant),
    ),
  );
  return { first: [...exemptions, ...rules.map((line) => scoped(line))], last };
}

/** No allow rule of one side may precede a deny rule of the other side, except a final denial of everything. */
async function ruleChange({ first, last }: Rules, options: ApiOptions): Promise<RuleChange> {
  const response = await callApi(options, "/access");
  const [text, tag] = [(await response.text()).replaceAll(/\r\n?/g, "\n"), response.headers.get("etag") ?? ""];
  if (isMosquittoText(text, "auto")) return { ok: false, error: "acl.file has the format of mosquitto" };
  const blockOf = (lines: readonly string[]): string => {
    const block = `${[heading, ...lines].join("\n")}\n`;
    return lines.length === 0 || text.includes(block) ? "" : `\n${block}`;
  };
  const lines = text.split(/(?<=\n)/);
  const own = parsed(lines);
  const at =
    own.find((rule) => isGrant(rule) || (deniesAll(rule) && wordsOf(rule).slice(3).every(isTenantCondition)))?.line ??
    lines.length;
  const after = own.filter(({ line }) => line >= at);
  const effects = { grants: blockOf(first) !== "" && parsed(first).some(isGrant), denies: blockOf(last) !== "" };
  if (effects.grants && after.some((rule) => isDenial(rule) && !(deniesAll(rule) && wordsOf(rule).length === 3)))
    return { ok: false, error: "they could override deny rules of acl.file; merge them by hand" };
  if (effects.denies && after.filter(isGrant).some(({ who }) => (who.users ?? who.groups ?? who.tenants) === null))
    printList("warning: restrictions of EMQX that the allow rules of acl.file override", last);
  const risk = await riskOf(effects, options);
  // The imported grants must neither close the topics of the broker's other users, nor open a closed broker.
  const staysOpen =
    effects.grants && !last.includes("deny all #") && !text.includes(openOnPurpose) && !(await isClosed(options));
  const note = staysOpen ? `${openOnPurpose}\n\n` : "";
  return { ok: true, text: lines.toSpliced(at, 0, blockOf(first) + note).join("") + blockOf(last), tag, risk };
}

/** Describes a change for the broker's own users to which even a script has to agree, or returns null. */
async function riskOf(
  { grants, denies }: Readonly<Record<"grants" | "denies", boolean>>,
  options: ApiOptions,
): Promise<string | null> {
  if (await isClosed(options))
    return grants ? "the rules of EMQX allow topics that this broker denies, also to its existing users" : null;
  const hasUsers = denies && (await listItems(options, "/users", {}).next()).done !== true;
  return hasUsers ? "the rules of EMQX deny all other topics, also to the existing users" : null;
}

/** True if the broker denies the topics that no rule allows. */
async function isClosed(options: ApiOptions): Promise<boolean> {
  const response = await callApi(options, "/access/try", { method: "POST", json: {} });
  const preview = (await response.json()) as ApiSchemas["AccessPreview"];
  return (
    preview.default === "deny" ||
    parsed(preview.text.split(/[\r\n]/)).some((rule) => deniesAll(rule) && wordsOf(rule).length === 3)
  );
}

/** The rules among the lines. The `line` of a rule is its index. */
function parsed(lines: readonly string[]): Rule[] {
  return lines
    .map((line, index) => parseRuleLine(line, index))
    .flatMap((each) => (each.kind === "rule" ? each.rule : []));
}

function wordsOf({ text }: Rule): string[] {
  return tokensOf(text) ?? [];
}

function isTenantCondition(word: string): boolean {
  return word.startsWith("tenant=");
}

function isGrant({ effect }: Rule): boolean {
  return effect === "allow";
}

/** True for a rule that denies topics, unless an earlier rule allows them. */
function isDenial({ effect, topics, rank }: Rule): boolean {
  return effect === "deny" && topics !== null && rank !== forbidRank;
}

function deniesAll(rule: Rule): boolean {
  const both = Action.publish | Action.subscribe;
  return isDenial(rule) && (rule.actions & both) === both && wordsOf(rule)[2] === "#";
}

function deniesWiderFilters(rule: Rule): boolean {
  const filter = wordsOf(rule)[2] ?? "#";
  return isDenial(rule) && (rule.actions & Action.subscribe) !== 0 && filter !== "#" && !filter.startsWith("$");
}

async function addBans(bans: readonly OperatorBan[], options: ApiOptions): Promise<void> {
  const existing = new Map<string, number>();
  for await (const { cause, name, tenant, endsInSeconds } of listItems<ApiSchemas["Ban"]>(options, "/bans", {}))
    if (tenant === options.tenant) existing.set(`${cause} ${name}`, endsInSeconds ?? Infinity);
  for (const { kind: cause, name, until } of bans) {
    const seconds = Math.ceil(((until ?? Infinity) - systemClock.wallTime()) / 1000);
    // An import never shortens a ban.
    if (seconds <= (existing.get(`${cause} ${name}`) ?? 0)) continue;
    await callApi(options, "/bans", {
      method: "PUT",
      json: { cause, name, endsInSeconds: seconds > secondsMax ? null : seconds },
    });
  }
  process.stderr.write(`imported ${counted(bans.length, "ban")}\n`);
}

/** Returns the number of items. */
function printList(title: string, items: readonly string[]): number {
  if (items.length > 0)
    process.stderr.write(
      `akasa: ${title} (${items.length}):\n${items.map((item) => `  ${safeText(item)}\n`).join("")}`,
    );
  return items.length;
}
