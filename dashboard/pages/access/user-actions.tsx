// The actions on a selection of users. Each asks first, and reports its result.
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, withTenant } from "../../api/client.ts";
import { confirm } from "../../ui/dialog.tsx";
import { exact } from "../../ui/format.ts";
import { saveFile } from "../../ui/save-file.ts";
import { commonTexts } from "../../ui/texts.ts";
import { perform, toast } from "../../ui/toast.tsx";
import { texts } from "./texts.ts";

type User = ApiSchemas["User"];

/** Called once the users have changed, with what the operator still has to do. */
type OnChanged = (warnings: readonly string[]) => void;

const itemsPerRequest = 1000;
const namedMax = 10;

function* batchesOf<Item>(items: readonly Item[]): Generator<Item[]> {
  for (let start = 0; start < items.length; start += itemsPerRequest) yield items.slice(start, start + itemsPerRequest);
}

function namesOf(users: readonly User[]): object[] {
  return users.map(({ userName, tenant }) => ({ userName, tenant }));
}

/** Removes users, and offers to end the sessions that they leave. */
export async function removeUsers(users: readonly User[], onChanged: OnChanged): Promise<void> {
  const labels = texts();
  const only = users.length === 1 ? users[0]?.userName : undefined;
  const title = only === undefined ? labels.selection.reallyDelete(exact(users.length)) : labels.reallyDeleteUser(only);
  if (!(await confirm({ title, message: labels.removalEffect, action: commonTexts().delete }))) return;
  const remove = async (): Promise<void> => {
    const report = await call<ApiSchemas["UserRemoval"]>("user-removals", "POST", { users: namesOf(users) });
    toast(only === undefined ? labels.selection.deleted(exact(report.items.length)) : labels.userDeleted(only));
    onChanged([...(report.incomplete ? [labels.selection.sessionsMayRemain] : []), ...report.remaining]);
    if (report.sessions.length > 0) await offerToEnd(report.sessions);
  };
  await perform(remove());
}

async function offerToEnd(sessions: ApiSchemas["UserRemoval"]["sessions"]): Promise<void> {
  const labels = texts().selection;
  const names = sessions.slice(0, namedMax).map(({ clientId, tenant }) => withTenant(clientId, tenant));
  const queued = sessions.reduce((sum, { queuedMessages }) => sum + queuedMessages, 0);
  const message = labels.sessionsEffect(`${names.join(", ")}${sessions.length > namedMax ? ", …" : ""}`, exact(queued));
  if (!(await confirm({ title: labels.reallyEnd(exact(sessions.length)), message, action: labels.end }))) return;
  let ended = 0;
  for (const clients of batchesOf(sessions.map(({ clientId, tenant }) => ({ clientId, tenant }))))
    ended += (await call<ApiSchemas["EndedSessions"]>("offline-sessions/end", "POST", { clients })).sessions;
  if (ended < sessions.length) toast(labels.sessionsMayRemain, "warning");
  else toast(labels.ended);
}

/** Renews certificates with their keys, and saves them in one file. */
export async function renewUsers(users: readonly User[], onChanged: OnChanged): Promise<void> {
  const labels = texts().selection;
  const question = { title: labels.reallyRenew(exact(users.length)), message: labels.renewEffect };
  if (!(await confirm({ ...question, action: labels.renew, isDestructive: false }))) return;
  const renewed: ApiSchemas["IssuedCertificate"][] = [];
  const problems: string[] = [];
  const renew = async (): Promise<void> => {
    for (const batch of batchesOf(namesOf(users))) {
      const result = await call<{ items: typeof renewed; skipped: { problem: string }[] }>(
        "certificates/renew",
        "POST",
        { users: batch },
      );
      renewed.push(...result.items);
      problems.push(...result.skipped.map(({ problem }) => problem));
    }
  };
  await perform(renew());
  const [first, second] = renewed;
  const named = renewed.map(({ name, tenant, certificate }) => `# ${withTenant(name, tenant)}\n${certificate}`);
  if (second !== undefined) saveFile("certificates.pem", named.join(""));
  else if (first !== undefined) saveFile(`${first.name}.crt`, first.certificate);
  onChanged(problems);
}
