import { nameInPath } from "../../../foundation/base/mod.ts";
import type { WantedUser } from "../../../security/authentication/mod.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import type { ApiOptions } from "../api-connection.ts";
import { readHint } from "../read-hint.ts";
import { safeText } from "../safe-text.ts";
import { shellWord } from "./shell-word.ts";

/** Prints what an operator probably wants to do after adding a user through the API. */
export async function printNewUserHints(options: ApiOptions, { userName, tenant }: WantedUser): Promise<void> {
  const anonymous = await readHint<ApiSchemas["AnonymousAccess"]>(options, "/anonymous-access");
  if (anonymous?.allowed === true && anonymous.changeable) {
    process.stderr.write(
      "Clients can still connect without a password. To end that, run: akasa users anonymous deny\n",
    );
  }
  const ofTenant = tenant === undefined ? options : { ...options, tenant };
  const access = await readHint<{ readonly mayPublish: boolean }>(ofTenant, `/users/${nameInPath(userName)}/access`);
  if (access?.mayPublish !== false) return;
  const conditions = [`user=${userName}`, ...(tenant === undefined ? [] : [`tenant=${tenant}`])].map(shellWord);
  process.stderr.write(
    `The access rules do not let "${safeText(userName)}" publish to any topic. akasa access lists them. If no rule denies it, run:\n` +
      `  akasa access add allow all '#' ${safeText(conditions.join(" "))}\n`,
  );
}
