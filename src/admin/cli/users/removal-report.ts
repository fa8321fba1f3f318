// Reports what the removal of a user has left, and offers to end its sessions.

import { nameInProxiedPath, shellWord } from "../../../foundation/base/mod.ts";
import type { ApiSchemas } from "../../http/mod.ts";
import { type ApiOptions, callApi } from "../api-connection.ts";
import { ask } from "../confirm.ts";
import { counted } from "../output/counted.ts";
import { safeText } from "../safe-text.ts";

/** The options of `akasa users remove` that concern sessions. */
export interface SessionOptions extends ApiOptions {
  readonly yes?: boolean;
  readonly endSessions?: boolean;
}

const namedMax = 10;

/** Prints to standard error. */
export async function reportRemoval(
  userName: string,
  { remaining, sessions, incomplete }: Omit<ApiSchemas["UserRemoval"], "items">,
  given: SessionOptions,
): Promise<void> {
  const { tenant: _, ...options } = given;
  const print = (text: string): void => void process.stderr.write(`akasa: ${safeText(text)}\n`);
  for (const text of remaining) print(`warning: ${text}`);
  if (incomplete)
    print(`warning: sessions may remain; to list them, run: akasa sessions --user ${shellWord(userName)}`);
  if (sessions.length === 0) return;
  const names = sessions
    .slice(0, namedMax)
    .map(({ clientId, queuedMessages }) => `${clientId} (${queuedMessages} queued)`);
  const list = `${counted(sessions.length, "session")}: ${names.join(", ")}${sessions.length > namedMax ? ", ..." : ""}`;
  if (options.endSessions !== true) print(`a new user of this name can resume ${list}`);
  if (
    options.endSessions === true ||
    (options.yes !== true && (await ask("End the sessions, and delete their messages?")))
  ) {
    for (const { clientId, tenant } of sessions) {
      const target = tenant === undefined ? options : { ...options, tenant };
      await callApi(target, `/clients/${nameInProxiedPath(clientId)}?session=true`, { method: "DELETE" });
    }
    print(`ended ${list}`);
    return;
  }
  // A filter by the user name would also select the sessions of its namesakes in tenants.
  print("to delete them with their messages, run:");
  for (const { clientId, tenant } of sessions) {
    const flags = `${tenant === undefined ? "" : `--tenant ${tenant} `}${clientId.startsWith("-") ? "-- " : ""}`;
    process.stderr.write(`  akasa sessions delete ${flags}${safeText(shellWord(clientId))}\n`);
  }
}
