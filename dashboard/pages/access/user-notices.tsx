import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, nameInPath } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { links } from "../../app/links.ts";
import { Button } from "../../ui/button.tsx";
import { confirm } from "../../ui/dialog.tsx";
import { Notice } from "../../ui/problem.tsx";
import { perform } from "../../ui/toast.tsx";
import { texts } from "./texts.ts";

/** Offers to end anonymous access once there is a user, and to allow it again. */
export function AnonymousAccess({ hasUsers }: { hasUsers: boolean }) {
  const labels = texts().anonymousAccess;
  const { data, refresh } = usePoll(() => call<ApiSchemas["AnonymousAccess"]>("anonymous-access"), 5000);
  if (data?.changeable !== true || (data.allowed && !hasUsers)) return null;
  const state = data.allowed ? labels.allowed : labels.denied;
  const change = async (): Promise<void> => {
    if (!(await confirm({ title: state.question, message: state.effect, action: state.action }))) return;
    await perform(call("anonymous-access", "PUT", { allowed: !data.allowed }), state.done);
    refresh();
  };
  return (
    <Notice
      tone={data.allowed ? "warning" : "neutral"}
      role="status"
      action={<Button onClick={change}>{state.action}</Button>}
    >
      {state.text}
    </Notice>
  );
}

/** Shown if the access rules let a new user publish nothing. */
export function PublishHint({ user: { userName, tenant } }: { user: ApiSchemas["User"] }) {
  const labels = texts();
  const path = `users/${nameInPath(userName)}/access?${new URLSearchParams(tenant === undefined ? {} : { tenant })}`;
  const { data } = usePoll(() => call<{ readonly mayPublish: boolean }>(path), null);
  if (data?.mayPublish !== false) return null;
  return (
    <Notice tone="warning" role="status" action={<a href={links.access("rules")}>{labels.openRules}</a>}>
      {labels.mayNotPublish(userName)}
    </Notice>
  );
}
