import { RefreshCw, Trash2 } from "lucide-preact";
import type { ApiSchemas } from "../../../src/admin/http/api-types.ts";
import { call, type Page } from "../../api/client.ts";
import { Button } from "../../ui/button.tsx";
import { exact } from "../../ui/format.ts";
import { Notice } from "../../ui/problem.tsx";
import { perform } from "../../ui/toast.tsx";
import { texts } from "./texts.ts";
import { removeUsers, renewUsers } from "./user-actions.tsx";

type User = ApiSchemas["User"];

interface SelectionProps {
  readonly users: readonly User[];
  /** The path of the list, if it has more users than the table shows. */
  readonly morePath: string | null;
  readonly canIssue: boolean;
  readonly onSelect: (users: readonly User[]) => void;
  readonly onChanged: (warnings: readonly string[]) => void;
}

/** The toolbar for the selected users. */
export function UserSelection({ users, morePath, canIssue, onSelect, onChanged }: SelectionProps) {
  const labels = texts().selection;
  if (users.length === 0) return null;
  const certified = users.filter(({ certificates }) => certificates?.some(({ state }) => state !== "revoked"));
  const removable = users.filter(({ declaredBy }) => declaredBy === undefined);
  return (
    <div class="toolbar">
      <strong role="status">{labels.count(exact(users.length))}</strong>
      {morePath !== null && <Button onClick={() => perform(allUsers(morePath).then(onSelect))}>{labels.all}</Button>}
      <Button onClick={() => onSelect([])}>{labels.none}</Button>
      <span class="spacer" />
      {canIssue && (
        <Button icon={RefreshCw} disabled={certified.length === 0} onClick={() => renewUsers(certified, onChanged)}>
          {labels.renewSelected}
        </Button>
      )}
      <Button
        variant="danger"
        icon={Trash2}
        disabled={removable.length === 0}
        onClick={() => removeUsers(removable, onChanged)}
      >
        {labels.deleteSelected}
      </Button>
    </div>
  );
}

async function allUsers(path: string): Promise<User[]> {
  const users: User[] = [];
  for (let cursor = ""; ;) {
    const { items, next } = await call<Page<User>>(`${path}&limit=1000${cursor}`);
    users.push(...items);
    if (next === null) return users;
    cursor = `&after=${encodeURIComponent(next)}`;
  }
}

const warningsMax = 5;

/** What an action has left undone. */
export function UserWarnings({ warnings }: { warnings: readonly string[] }) {
  if (warnings.length === 0) return null;
  return (
    <Notice tone="warning" role="status">
      {warnings.slice(0, warningsMax).map((text) => (
        <div key={text}>{text}</div>
      ))}
      {warnings.length > warningsMax && texts().selection.more(exact(warnings.length - warningsMax))}
    </Notice>
  );
}
