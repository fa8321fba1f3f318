// Puts the rules and bans of an EMQX export into effect before its users can connect, and reports what stays behind.

import { systemClock } from "../../../foundation/base/mod.ts";
import type { OperatorBan } from "../../../mqtt/admission/mod.ts";
import type { WantedUser } from "../../../security/authentication/mod.ts";
import { isMosquittoText } from "../../../security/authorization/mod.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import { type ApiOptions, callApi, listItems } from "../api-connection.ts";
import { confirm, confirmOnTerminal, type ConfirmOptions } from "../confirm.ts";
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
  const rules = rulesOf(rest, superusers, tenant);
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
  const general = change.ok ? lines.filter((line) => line.startsWith("allow") && !line.includes(" user=")) : [];
  printList("warning: imported rules that allow topics to any user", general);
  printList("also not imported", [...restrictions.omitted, ...others]);
  if (change.ok && change.risk !== null && options.yes !== true) await confirm(change.risk);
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
    if (rules.first.some((line) => /^deny (?:all|subscribe) [^$#]/.test(line)))
      process.stderr.write("unlike in EMQX, a denied topic also denies wider subscriptions, such as #\n");
  }
  if (bans.length > 0) await addBans(bans, tenant === undefined ? options : { ...options, tenant });
}

/** A final `{allow, all}` is left to `acl.default`, so that it opens nothing for the broker's other users. */
function rulesOf(
  { restrictions: { rules, fallback } }: ExportRest,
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
  const at = /^[ \t]*(?:allow\s|deny\s+all\s+#(?: tenant=\S+)?[ \t]*$)/m.exec(text)?.index ?? text.length;
  const [before, after] = [text.slice(0, at), text.slice(at)];
  if (/^allow/m.test(blockOf(first)) && /^\s*deny\s+(?!all\s+#[ \t]*$|connect|\s)/m.test(after))
    return { ok: false, error: "they could override deny rules of acl.file; merge them by hand" };
  if (blockOf(last) !== "" && /^\s*allow\s(?!.*\s(?:user|group|tenant)=)/m.test(after))
    printList("warning: restrictions of EMQX that the allow rules of acl.file override", last);
  const risk = await riskOf({ first: blockOf(first), after, last: blockOf(last) }, options);
  return { ok: true, text: before + blockOf(first) + after + blockOf(last), tag, risk };
}

/** Describes a change for the broker's own users to which even a script has to agree, or returns null. */
async function riskOf(
  { first, after, last }: Readonly<Record<"first" | "after" | "last", string>>,
  options: ApiOptions,
): Promise<string | null> {
  const response = await callApi(options, "/access/try", { method: "POST", json: {} });
  const preview = (await response.json()) as ApiSchemas["AccessPreview"];
  const isClosed = preview.default === "deny" || /^\s*deny\s+all\s/m.test(after);
  if (isClosed)
    return /^allow/m.test(first)
      ? "the rules of EMQX allow topics that this broker denies, also to its existing users"
      : null;
  const hasUsers = last !== "" && (await listItems(options, "/users", {}).next()).done !== true;
  return hasUsers ? "the rules of EMQX deny all other topics, also to the existing users" : null;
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
