import { KeyRound, Pencil, Plus, Trash2 } from "lucide-preact";
import { useState } from "preact/hooks";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { account as loggedIn, call, nameInPath } from "../../api/client.ts";
import { usePoll } from "../../api/poll.ts";
import { RequestDialog } from "../../forms/request-dialog.tsx";
import type { Values } from "../../forms/schema-form.tsx";
import { Badge } from "../../ui/badge.tsx";
import { Button } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { Code } from "../../ui/code.tsx";
import { confirm } from "../../ui/dialog.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { Notice, Problem } from "../../ui/problem.tsx";
import { SecretDialog } from "../../ui/secret-dialog.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { perform, toast } from "../../ui/toast.tsx";
import { texts } from "./texts.ts";

type Account = ApiSchemas["ApiKey"];

/** The API path of the accounts. */
type Kind = "api-keys" | "logins";

/** The open dialog. An `account` of null is a new account. */
type OpenDialog =
  | { readonly kind: "form"; readonly account: Account | null }
  | { readonly kind: "key"; readonly name: string; readonly key: string };

const tones = { viewer: "neutral", operator: "info", admin: "warning" } as const;

/** A key and a login can have the same name, so this is only a reason for a warning. */
function mayBeOwn({ name, role, tenant }: Account): boolean {
  const own = loggedIn.value;
  return own?.name === name && own.role === role && own.tenant === tenant && own.viaProxy !== true;
}

/** The API keys or the dashboard logins. */
export function AccountsTab({ kind }: { kind: Kind }) {
  const labels = texts();
  const own = labels.kinds[kind];
  const { data, problem, refresh } = usePoll(() => call<{ readonly items: readonly Account[] }>(kind), 15_000, [kind]);
  const [dialog, setDialog] = useState<OpenDialog | null>(null);
  const remove = async (account: Account): Promise<void> => {
    const { name } = account;
    const message = (
      <div class="stack">
        <p>{own.consequence}</p>
        {mayBeOwn(account) && <Notice tone="warning">{labels.ownAccount}</Notice>}
      </div>
    );
    if (!(await confirm({ title: own.reallyRemove(name), message, action: own.remove }))) return;
    await perform(call(`${kind}/${nameInPath(name)}`, "DELETE"), own.removed(name));
    refresh();
  };
  const saved = (next: OpenDialog | null): void => {
    setDialog(next);
    refresh();
  };
  const rows = data?.items.map((account, index, all) => {
    const isRepeated = all[index - 1]?.name === account.name;
    return { ...account, id: isRepeated ? `${account.name}:${index}` : account.name };
  });
  const columns: Column<Account>[] = [
    {
      key: "name",
      title: labels.name,
      kind: "name",
      cell: (row) => (
        <>
          <Code>{row.name}</Code> {mayBeOwn(row) && <Badge tone="success">{labels.you}</Badge>}
        </>
      ),
    },
    { key: "role", title: labels.role, cell: ({ role }) => <Badge tone={tones[role]}>{labels.roles[role]}</Badge> },
    {
      key: "tenant",
      title: labels.tenant,
      isSecondary: rows?.every(({ tenant }) => tenant === undefined) ?? true,
      cell: ({ tenant }) => tenant ?? <span class="quiet">{labels.allTenants}</span>,
    },
    {
      key: "actions",
      title: commonTexts().actions,
      kind: "actions",
      cell: (account) => (
        <>
          <Button
            size="small"
            icon={Pencil}
            label={labels.change(account.name)}
            onClick={() => setDialog({ kind: "form", account })}
          />
          <Button
            variant="danger"
            size="small"
            icon={Trash2}
            label={`${own.remove} ${account.name}`}
            onClick={() => remove(account)}
          />
        </>
      ),
    },
  ];
  const add = (
    <Button variant="primary" icon={Plus} onClick={() => setDialog({ kind: "form", account: null })}>
      {own.add}
    </Button>
  );
  return (
    <>
      <Problem text={problem} />
      <Card isFlush title={labels.tabs[kind]} actions={add}>
        {(rows !== undefined || problem === null) && (
          <Table<Account & { id: string }>
            label={labels.tabs[kind]}
            columns={columns}
            rows={rows ?? null}
            rowKey={({ id }) => id}
            empty={<EmptyState icon={KeyRound} title={own.none} />}
          />
        )}
      </Card>
      {dialog?.kind === "form" && (
        <AccountDialog kind={kind} account={dialog.account} onSaved={saved} onClose={() => setDialog(null)} />
      )}
      {dialog?.kind === "key" && (
        <SecretDialog title={labels.keyOf(dialog.name)} secret={dialog.key} onClose={() => setDialog(null)} />
      )}
    </>
  );
}

interface AccountDialogProps {
  readonly kind: Kind;
  readonly account: Account | null;
  readonly onSaved: (next: OpenDialog | null) => void;
  readonly onClose: () => void;
}

function AccountDialog({ kind, account, onSaved, onClose }: AccountDialogProps) {
  const labels = texts();
  const create = async (values: Values): Promise<void> => {
    const { name, key } = await call<Account & { readonly key?: string }>(kind, "POST", values);
    if (key === undefined) toast(labels.loginAdded(name));
    onSaved(key === undefined ? null : { kind: "key", name, key });
  };
  const change = async (old: Account, { role, tenant, password }: Values): Promise<void> => {
    // Unchanged fields are left out, so that they cannot undo another admin's change.
    const update = {
      password,
      ...(role !== old.role && { role }),
      ...(tenant !== old.tenant && { tenant: tenant ?? null }),
    };
    await call(`${kind}/${nameInPath(old.name)}`, "PATCH", update);
    toast(labels.changed(old.name));
    onSaved(null);
  };
  const password =
    account === null ? { title: labels.password } : { title: labels.newPassword, description: labels.keepPassword };
  return (
    <RequestDialog
      title={account === null ? labels.kinds[kind].add : labels.change(account.name)}
      operation={account === null ? `POST /${kind}` : `PATCH /${kind}/{name}`}
      initial={{ role: "viewer", ...account }}
      fields={({ role }) => ({
        name: account === null && { title: labels.name, description: kind === "api-keys" ? labels.keyNameHelp : [] },
        password: kind === "logins" && password,
        role: {
          title: labels.role,
          enumTitles: labels.roles,
          description: labels.roleHelp[role as Account["role"]],
          isRequired: true,
        },
        tenant: { title: labels.tenant, description: labels.tenantHelp },
      })}
      action={account === null ? labels.kinds[kind].submit : commonTexts().save}
      onSubmit={(values) => (account === null ? create(values) : change(account, values))}
      onClose={onClose}
    >
      {account !== null && mayBeOwn(account) && <Notice tone="warning">{labels.ownAccount}</Notice>}
    </RequestDialog>
  );
}
