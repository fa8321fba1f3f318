import { KeyRound, Plus, Trash2, Users } from "lucide-preact";
import { useEffect, useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { ApiError, call, nameInPath, putIf } from "../../api/client.ts";
import { useList } from "../../api/list.ts";
import { queryParameter, setQuery } from "../../app/router.ts";
import { RequestDialog } from "../../forms/request-dialog.tsx";
import type { Values } from "../../forms/schema-form.tsx";
import { Badge } from "../../ui/badge.tsx";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { Code } from "../../ui/code.tsx";
import { useDebounced } from "../../ui/debounce.ts";
import { confirm } from "../../ui/dialog.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { SearchInput } from "../../ui/field.tsx";
import { Problem } from "../../ui/problem.tsx";
import { SecretDialog } from "../../ui/secret-dialog.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { perform, toast } from "../../ui/toast.tsx";
import { texts } from "./texts.ts";
import { AnonymousAccess, PublishHint } from "./user-notices.tsx";

type User = ApiSchemas["User"];

/** The open dialog. A `user` of null is a new user. */
type OpenDialog =
  | { readonly kind: "form"; readonly user: User | null }
  | { readonly kind: "secret"; readonly userName: string; readonly secret: string };

/** The users of the password files. */
export function UsersTab({ authenticators }: { authenticators: readonly string[] }) {
  const [labels, common] = [texts(), commonTexts()];
  const authenticator = authenticators.find((name) => name === queryParameter("authenticator")) ?? authenticators[0];
  const query = `authenticator=${encodeURIComponent(authenticator ?? "")}`;
  const search = useDebounced(queryParameter("q"));
  const list = useList<User>();
  const [dialog, setDialog] = useState<OpenDialog | null>(null);
  const [added, setAdded] = useState<User | null>(null);
  const load = (): void => list.load(`users?${query}&${new URLSearchParams({ search })}`);
  useEffect(load, [query, search]);
  useEffect(() => {
    // The Overview page links to the form.
    if (queryParameter("new") === "") return;
    setQuery({ new: null }, { replace: true });
    setDialog({ kind: "form", user: null });
  }, []);
  const remove = async ({ userName, tenant }: User): Promise<void> => {
    const question = { title: labels.reallyDeleteUser(userName), message: labels.removalEffect };
    if (!(await confirm({ ...question, action: common.delete }))) return;
    const ofTenant = tenant === undefined ? "" : `&tenant=${tenant}`;
    await perform(call(`users/${nameInPath(userName)}?${query}${ofTenant}`, "DELETE"), labels.userDeleted(userName));
    setAdded(null);
    load();
  };
  const saved = (user: User, next: OpenDialog | null): void => {
    if (dialog?.kind === "form" && dialog.user === null) setAdded(user);
    setDialog(next);
    load();
  };
  const actionsOf = (user: User) => (
    <>
      <Button
        size="small"
        icon={KeyRound}
        label={labels.changeUser(user.userName)}
        onClick={() => setDialog({ kind: "form", user })}
      />
      <Button
        variant="danger"
        size="small"
        icon={Trash2}
        label={labels.deleteUser(user.userName)}
        onClick={() => remove(user)}
      />
    </>
  );
  const columns: Column<User>[] = [
    { key: "name", title: labels.userName, kind: "name", cell: ({ userName }) => <Code>{userName}</Code> },
    {
      key: "credential",
      title: labels.credential,
      isSecondary: true,
      cell: (user) => <Badge>{user.generated ? labels.generated : labels.password}</Badge>,
    },
    ...(list.items?.some(({ tenant }) => tenant !== undefined)
      ? [{ key: "tenant", title: labels.tenant, cell: ({ tenant }: User) => tenant }]
      : []),
    { key: "actions", title: common.actions, kind: "actions", cell: actionsOf },
  ];
  const empty = (
    <EmptyState icon={Users} title={search === "" ? labels.noUsers : labels.noMatch}>
      {search === "" ? labels.noUsersHelp : undefined}
    </EmptyState>
  );
  return (
    <>
      <Problem text={list.problem} />
      <AnonymousAccess hasUsers={search !== "" || (list.items?.length ?? 0) > 0} />
      {added !== null && <PublishHint key={`${added.tenant}/${added.userName}`} user={added} />}
      <Card isFlush>
        <div class="toolbar">
          <SearchInput
            label={labels.searchUsers}
            value={queryParameter("q")}
            onInput={(q) => setQuery({ q }, { replace: true })}
          />
          {authenticators.length > 1 && (
            <select
              aria-label={labels.authenticator}
              value={authenticator}
              onChange={({ currentTarget }) => setQuery({ authenticator: currentTarget.value })}
            >
              {authenticators.map((name) => (
                <option key={name}>{name}</option>
              ))}
            </select>
          )}
          <span class="spacer" />
          <Button variant="primary" icon={Plus} onClick={() => setDialog({ kind: "form", user: null })}>
            {labels.addUser}
          </Button>
        </div>
        {(list.items !== null || list.problem === null) && (
          <Table
            label={labels.users}
            columns={columns}
            rows={list.items}
            rowKey={({ userName, tenant = "" }) => `${tenant}/${userName}`}
            empty={empty}
          />
        )}
        {list.hasMore && (
          <div class="access-more">
            <Button onClick={list.more}>{common.more}</Button>
          </div>
        )}
      </Card>
      {dialog?.kind === "form" && (
        <UserDialog user={dialog.user} query={query} onSaved={saved} onClose={() => setDialog(null)} />
      )}
      {dialog?.kind === "secret" && (
        <SecretDialog title={labels.secretOf(dialog.userName)} secret={dialog.secret} onClose={() => setDialog(null)} />
      )}
    </>
  );
}

interface UserDialogProps {
  readonly user: User | null;
  /** Selects the password file. */
  readonly query: string;
  readonly onSaved: (user: User, next: OpenDialog | null) => void;
  readonly onClose: () => void;
}

function UserDialog({ user, query, onSaved, onClose }: UserDialogProps) {
  const labels = texts();
  const save = async (values: Values): Promise<void> => {
    const {
      password,
      tenant = user?.tenant,
      userName = user?.userName ?? "",
    } = values as Readonly<Record<string, string>>;
    const saved = tenant === undefined ? { userName } : { userName, tenant };
    try {
      if (password === undefined) {
        const path = `users?${query}&overwrite=${user !== null}`;
        const { items } = await call<{ items: { secret: string }[] }>(path, "POST", { users: [{ userName, tenant }] });
        return onSaved(saved, { kind: "secret", userName, secret: items[0]?.secret ?? "" });
      }
      const condition = { [user === null ? "if-none-match" : "if-match"]: "*" };
      await putIf(`users/${nameInPath(userName)}?${query}`, { password, tenant }, condition);
    } catch (error) {
      const exists = error instanceof ApiError && ["user-exists", "already-exists"].includes(error.kind);
      throw exists ? new Error(labels.userExists(userName)) : error;
    }
    toast(user === null ? labels.userAdded(userName) : labels.userChanged(userName));
    onSaved(saved, null);
  };
  return (
    <RequestDialog
      title={user === null ? labels.addUser : labels.changeUser(user.userName)}
      operation="PUT /users/{userName}"
      initial={{ credential: user?.generated ? "generated" : "password", tenant: user?.tenant }}
      fields={({ credential }) => ({
        userName: user === null && { title: labels.userName, type: "string", isRequired: true },
        credential: {
          title: labels.credential,
          enum: ["password", "generated"],
          enumTitles: { password: labels.password, generated: labels.generated },
          description: labels.credentialHelp,
          isRequired: true,
        },
        password: credential === "password" && { title: labels.password, format: "password" },
        // The tenant is part of a user's identity, so another value would change another user.
        tenant: user === null && { title: labels.tenant, description: labels.userTenantHelp },
      })}
      action={user === null ? commonTexts().add : commonTexts().save}
      onSubmit={save}
      onClose={onClose}
    />
  );
}
