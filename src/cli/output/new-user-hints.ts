import { AkasaError, nameInPath } from "../../base/mod.ts";
import type { WantedUser } from "../../auth/mod.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import { type ApiOptions, callApi } from "../api-connection.ts";
import { CommandError } from "../report-error.ts";
import { safeText } from "../safe-text.ts";
import { shellWord } from "./shell-word.ts";

/** Prints what an operator probably wants to do after adding a user through the API. */
export async function printNewUserHints(options: ApiOptions, { userName, tenant }: WantedUser): Promise<void> {
  const anonymous = await read<ApiSchemas["AnonymousAccess"]>(options, "/anonymous-access");
  if (anonymous?.allowed === true && anonymous.changeable) {
    process.stderr.write(
      "Clients can still connect without a password. To end that, run: akasa users anonymous deny\n",
    );
  }
  const ofTenant = tenant === undefined ? options : { ...options, tenant };
  const access = await read<{ readonly mayPublish: boolean }>(ofTenant, `/users/${nameInPath(userName)}/access`);
  if (access?.mayPublish !== false) return;
  const conditions = [`user=${userName}`, ...(tenant === undefined ? [] : [`tenant=${tenant}`])].map(shellWord);
  process.stderr.write(
    `The access rules do not let "${safeText(userName)}" publish to any topic. akasa access lists them. If no rule denies it, run:\n` +
      `  akasa access add allow all '#' ${safeText(conditions.join(" "))}\n`,
  );
}

/** The user has been added, so the command must not fail. Older brokers do not have these routes. */
async function read<Body>(options: ApiOptions, path: string): Promise<Body | null> {
  try {
    return (await (await callApi(options, path)).json()) as Body;
  } catch (error) {
    if (error instanceof CommandError || error instanceof AkasaError) return null;
    throw error;
  }
}
