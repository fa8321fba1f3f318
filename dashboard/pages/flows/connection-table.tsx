import { Pencil, Plug, PlugZap, Trash2 } from "lucide-preact";
import type { ComponentChildren } from "preact";
import { call, mayAdminister, mayOperate } from "../../api/client.ts";
import { links } from "../../app/links.ts";
import { queryParameter } from "../../app/router.ts";
import { definitionPath } from "../../editor/definition-draft.ts";
import { Badge } from "../../ui/badge.tsx";
import { Button, LinkButton } from "../../ui/button.tsx";
import { Card } from "../../ui/card.tsx";
import { confirm } from "../../ui/dialog.tsx";
import { EmptyState } from "../../ui/empty-state.tsx";
import { type Column, Table } from "../../ui/table.tsx";
import { commonTexts } from "../../ui/texts.ts";
import { perform } from "../../ui/toast.tsx";
import { type Connection, type Flow, systemName, testConnection } from "./flow-list.ts";
import { texts } from "./texts.ts";

interface ConnectionTableProps {
  readonly connections: readonly Connection[] | null;
  readonly flows: readonly Flow[];
  /** The button that creates a connection. */
  readonly create: ComponentChildren;
  readonly onChange: () => void;
}

/** The connections, and the flows that use each. */
export function ConnectionTable({ connections, flows, create, onChange }: ConnectionTableProps) {
  const [labels, common] = [texts(), commonTexts()];
  const usersOf = (name: string): readonly Flow[] => flows.filter((flow) => flow.connection === name);
  const remove = async (name: string): Promise<void> => {
    const question = {
      title: labels.reallyDeleteNamed(name),
      message: labels.deleteConnectionHelp,
      action: common.delete,
    };
    if (!(await confirm(question))) return;
    if (await perform(call(definitionPath("connections", name), "DELETE"), labels.deleted(name))) onChange();
  };
  const type = ({ system, problem }: Connection) =>
    problem === "" ? <Badge>{systemName(system)}</Badge> : <p class="field-error">{problem}</p>;
  const users = ({ name }: Connection) => (
    <div class="actions">
      {usersOf(name).map((flow) => (
        <a key={flow.name} href={links.flow(flow.name)}>
          {flow.name}
        </a>
      ))}
      {usersOf(name).length === 0 && "–"}
    </div>
  );
  const actions = ({ name, problem }: Connection) => (
    <>
      {problem === "" && (
        <Button
          size="small"
          icon={PlugZap}
          label={`${labels.tryConnection} ${name}`}
          onClick={() => testConnection(name)}
        />
      )}
      {mayAdminister() && (
        <>
          <LinkButton
            size="small"
            icon={Pencil}
            label={labels.editNamed(name)}
            href={links.flows({ tab: "connections", connection: name, edit: "form" })}
          />
          <Button
            size="small"
            variant="danger"
            icon={Trash2}
            label={labels.deleteNamed(name)}
            disabled={usersOf(name).length > 0}
            onClick={() => void remove(name)}
          />
        </>
      )}
    </>
  );
  const columns: Column<Connection>[] = [
    { key: "name", title: labels.connection, kind: "name", cell: ({ name }) => name },
    { key: "type", title: labels.type, cell: type },
    { key: "users", title: labels.usedBy, isSecondary: true, cell: users },
  ];
  if (mayOperate()) columns.push({ key: "actions", title: common.actions, kind: "actions", cell: actions });
  return (
    <Card isFlush>
      <Table
        label={labels.connections}
        columns={columns}
        rows={connections}
        rowKey={({ name }) => name}
        activeKey={queryParameter("connection")}
        empty={
          <EmptyState icon={Plug} title={labels.noConnections} action={create}>
            {labels.noConnectionsHelp}
          </EmptyState>
        }
      />
    </Card>
  );
}
