import { ArrowDown, ArrowUp, ChevronsUpDown } from "lucide-preact";
import { type ComponentChildren, Fragment } from "preact";
import { Loading } from "./empty-state.tsx";
import { commonTexts } from "./texts.ts";

export interface Column<Row> {
  readonly key: string;
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** "name" is the row header, "number" is right-aligned, and "actions" holds buttons and hides its title. */
  readonly kind?: "name" | "number" | "actions";
  readonly isSortable?: boolean;
  /** Hides the column while the table is narrow: on a phone, or beside a detail pane. */
  readonly isSecondary?: boolean;
}

/** The sort order of a table. */
export interface Sort {
  readonly key: string;
  readonly isDescending: boolean;
}

interface TableProps<Row> {
  /** The accessible name. */
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  /** The rows in display order, or null while they load. */
  readonly rows: readonly Row[] | null;
  readonly rowKey: (row: Row) => string;
  /** Replaces a table without rows. */
  readonly empty?: ComponentChildren;
  readonly sort?: Sort | null;
  readonly onSort?: (sort: Sort) => void;
  /** The keys of the selected rows. With `onSelect`, it adds checkboxes. */
  readonly selected?: ReadonlySet<string>;
  readonly onSelect?: (selected: ReadonlySet<string>) => void;
  /** The name of a row for its checkbox. The default is the row's key. */
  readonly rowName?: (row: Row) => string;
  /** Makes the "name" cell a link, which a click anywhere in the row follows. */
  readonly rowHref?: (row: Row) => string;
  /** The key of the highlighted row. */
  readonly activeKey?: string | null | undefined;
  /** Rendered directly below the highlighted row. */
  readonly details?: (row: Row) => ComponentChildren;
}

function classOf<Row>({ kind, isSecondary }: Column<Row>): string {
  return `${kind === undefined ? "" : `cell-${kind}`} ${isSecondary === true ? "cell-secondary" : ""}`;
}

const controls = "a, button, input, select, label, .cell-select";

function followRowLink(event: MouseEvent): void {
  // The target may be detached by now: a clicked button replaces its icon with a spinner.
  if (event.composedPath().some((node) => node instanceof Element && node.matches(controls))) return;
  if (getSelection()?.type === "Range") return;
  (event.currentTarget as Element).querySelector<HTMLElement>(".row-link")?.click();
}

export function Table<Row>(props: TableProps<Row>) {
  const { label, columns, rows, rowKey, empty, selected, onSelect, rowName = rowKey, rowHref, details } = props;
  const labels = commonTexts();
  if (rows === null) return <Loading />;
  if (rows.length === 0 && empty !== undefined) return <>{empty}</>;
  const checkbox = (name: string, keys: readonly string[]) => {
    const count = keys.filter((key) => selected?.has(key)).length;
    const isChecked = count > 0 && count === keys.length;
    const toggle = (): void => {
      const next = new Set(selected);
      for (const key of keys) next[isChecked ? "delete" : "add"](key);
      onSelect?.(next);
    };
    const isPartial = count > 0 && !isChecked;
    return <input type="checkbox" aria-label={name} checked={isChecked} indeterminate={isPartial} onChange={toggle} />;
  };
  const cell = (column: Column<Row>, row: Row) =>
    column.kind === "name" ? (
      <th key={column.key} scope="row" class={classOf(column)}>
        {rowHref === undefined ? (
          column.cell(row)
        ) : (
          <a class="row-link" href={rowHref(row)}>
            {column.cell(row)}
          </a>
        )}
      </th>
    ) : (
      <td key={column.key} class={classOf(column)}>
        {column.kind === "actions" ? <div class="actions">{column.cell(row)}</div> : column.cell(row)}
      </td>
    );
  return (
    // The frame is focusable so that a keyboard can scroll it.
    <div class="table-frame" tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {onSelect !== undefined && <td class="cell-select">{checkbox(labels.selectAll, rows.map(rowKey))}</td>}
            {columns.map((column) => (
              <Header key={column.key} column={column} sort={props.sort ?? null} onSort={props.onSort} />
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => {
            const key = rowKey(row);
            const isActive = key === props.activeKey;
            return (
              <Fragment key={key}>
                <tr
                  class={rowHref === undefined ? undefined : "row-linked"}
                  aria-current={isActive || undefined}
                  onClick={rowHref === undefined ? undefined : followRowLink}
                >
                  {onSelect !== undefined && (
                    <td class="cell-select">{checkbox(labels.select(rowName(row)), [key])}</td>
                  )}
                  {columns.map((column) => cell(column, row))}
                </tr>
                {isActive && details !== undefined && (
                  <tr class="row-details">
                    <td colSpan={columns.length + (onSelect === undefined ? 0 : 1)}>
                      <div>{details(row)}</div>
                    </td>
                  </tr>
                )}
              </Fragment>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}

interface HeaderProps<Row> {
  readonly column: Column<Row>;
  readonly sort: Sort | null;
  readonly onSort: ((sort: Sort) => void) | undefined;
}

function Header<Row>({ column, sort, onSort }: HeaderProps<Row>) {
  const { key, title, kind, isSortable = false } = column;
  if (!isSortable || onSort === undefined) {
    return (
      <th scope="col" class={classOf(column)}>
        {kind === "actions" ? <span class="visually-hidden">{title}</span> : title}
      </th>
    );
  }
  const order = sort?.key !== key ? undefined : sort.isDescending ? "descending" : "ascending";
  const Icon = order === undefined ? ChevronsUpDown : order === "descending" ? ArrowDown : ArrowUp;
  // The first click on a number column shows the largest values.
  const isDescending = order === undefined ? kind === "number" : order === "ascending";
  return (
    <th scope="col" class={classOf(column)} aria-sort={order}>
      <button type="button" class="sort-button" onClick={() => onSort({ key, isDescending })}>
        {title}
        <Icon />
      </button>
    </th>
  );
}
