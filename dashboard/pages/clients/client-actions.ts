// The actions that change clients. Each asks first, reports its result, and resolves to true if the list has changed.
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, inTenant, nameInPath, withTenant } from "../../api/client.ts";
import { failureOf } from "../../api/request.ts";
import { confirm } from "../../ui/dialog.tsx";
import { exact } from "../../ui/format.ts";
import { perform, toast } from "../../ui/toast.tsx";
import type { ClientName } from "./client-name.ts";
import { texts } from "./texts.ts";

type Ended = ApiSchemas["EndedSessions"];

export async function disconnect({ clientId, tenant }: ClientName): Promise<boolean> {
  const labels = texts();
  const name = withTenant(clientId, tenant);
  const question = {
    title: labels.reallyDisconnect(name),
    message: labels.disconnectEffect,
    action: labels.disconnect,
  };
  if (!(await confirm(question))) return false;
  return perform(
    call(inTenant(`clients/${nameInPath(clientId)}`, tenant ?? null), "DELETE"),
    labels.disconnected(name),
  );
}

/** @param path the API path of the client's subscriptions */
export async function removeSubscription(path: string, filter: string): Promise<boolean> {
  const labels = texts();
  const question = {
    title: `${labels.removeSubscription(filter)}?`,
    message: labels.removalEffect,
    action: labels.remove,
  };
  if (!(await confirm(question))) return false;
  const query = `${path.includes("?") ? "&" : "?"}${new URLSearchParams({ filter })}`;
  return perform(call(path + query, "DELETE"), labels.subscriptionRemoved(filter));
}

/** Ends the sessions of these clients, if they are offline. */
export function endSessionsOf(names: readonly ClientName[]): Promise<boolean> {
  const clients = names.map(({ clientId, tenant }) => ({ clientId, tenant }));
  const [only] = clients.length === 1 ? clients : [];
  return countAndEnd("offline-sessions/end", { clients }, only && withTenant(only.clientId, only.tenant));
}

/** Ends all offline sessions that match the filters of the list. */
export function endMatchingSessions(filters: object): Promise<boolean> {
  return countAndEnd(inTenant("offline-sessions/end"), { ...filters, all: true });
}

async function countAndEnd(path: string, selection: object, name?: string): Promise<boolean> {
  const labels = texts();
  try {
    const counted = await call<Ended>(path, "POST", { ...selection, dryRun: true });
    if (counted.incomplete || counted.sessions === 0) {
      toast(counted.incomplete ? labels.endIncomplete : labels.nothingToEnd, "warning");
      return false;
    }
    const isConfirmed = await confirm({
      title: name === undefined ? labels.reallyEndMany(counted.sessions) : labels.reallyEnd(name),
      message: labels.endEffect(exact(counted.subscriptions), exact(counted.queuedMessages)),
      action: counted.sessions === 1 ? labels.endSession : labels.endSessions,
    });
    if (!isConfirmed) return false;
    const { sessions, incomplete } = await call<Ended>(path, "POST", {
      ...selection,
      offlineSince: counted.offlineSince,
    });
    const kept = counted.sessions - sessions;
    if (incomplete) toast(labels.endIncomplete, "warning");
    else toast(kept > 0 ? `${labels.ended(sessions)} ${labels.kept(kept)}` : labels.ended(sessions));
    return true;
  } catch (error) {
    toast(failureOf(error).text, "danger");
    return false;
  }
}
