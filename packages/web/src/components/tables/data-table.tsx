/**
 * A table with filtering and sorting. It renders only the visible rows, so it stays fast with 10,000 rows. It
 * uses plain table markup so that screen readers and copy and paste work normally.
 */
import { Button, SearchInput } from '@patternfly/react-core';
import { useVirtualizer } from '@tanstack/react-virtual';
import { type ReactNode, useDeferredValue, useMemo, useRef, useState } from 'react';
import { useIsSingleNode } from '../../api/hooks.ts';
import { useT } from '../../i18n/index.ts';
import { matchesWords, searchWords } from '../../util/search-text.ts';
import { useFittingColumns } from './fit-columns.ts';
import { ContextMenu, type MenuEntry, type MenuPosition, RowMenu } from './row-menu.tsx';

export interface Column<T> {
  readonly key: string;
  readonly title: string;
  readonly render: (row: T) => ReactNode;
  /** Returns the sort key of a row. The column is not sortable if this is omitted. */
  readonly sort?: (row: T) => string | number | undefined;
  /** Right-aligns the column so that digits line up. */
  readonly numeric?: boolean;
  /** CSS width. Columns without a width share the remaining space. */
  readonly width?: string;
  /** Hides the column on narrow screens. */
  readonly wide?: boolean;
  /** Shows the column only on large screens. */
  readonly large?: boolean;
  /** Hides the column on a single node. */
  readonly clusterOnly?: boolean;
}

/** Row selection and bulk actions. */
export interface Selection<T> {
  readonly isSelectable: (row: T) => boolean;
  readonly labelOf: (row: T) => string;
  /** Renders the buttons for the selected rows. The selection remains for the next action. */
  readonly actions: (rows: readonly T[]) => ReactNode;
}

/** Actions for a single row, shown in its three-dot menu and its context menu. */
export interface RowActions<T> {
  readonly nameOf: (row: T) => string;
  readonly entries: (row: T) => readonly MenuEntry[];
}

export interface DataTableProps<T> {
  readonly label: string;
  readonly columns: readonly Column<T>[];
  readonly rows: readonly T[];
  readonly rowKey: (row: T) => string;
  /** Returns the values that the filter searches. The table has no filter if this is omitted. */
  readonly filterBy?: (row: T) => readonly (string | number | undefined)[];
  readonly initialSort?: { readonly key: string; readonly descending?: boolean };
  /** Buttons and other controls shown next to the filter. */
  readonly actions?: ReactNode;
  /** Shown when the table has no rows. It should tell the user how to get started. */
  readonly empty: ReactNode;
  readonly rowClass?: (row: T) => string | undefined;
  /** Sizes the table to its rows, up to a maximum height, instead of filling the page. */
  readonly inline?: boolean;
  /** Wraps long cell contents instead of truncating them. */
  readonly wraps?: boolean;
  readonly selection?: Selection<T>;
  readonly menu?: RowActions<T>;
}

/** Keep in sync with --ry-row in styles/tokens.css. */
const rowHeight = 36;

export function compareValues(
  a: string | number | undefined,
  b: string | number | undefined,
  language = 'en',
): number {
  if (a === undefined || b === undefined) return Number(a === undefined) - Number(b === undefined);
  if (typeof a === 'number' && typeof b === 'number') return a - b;
  return collator(language).compare(String(a), String(b));
}

const collators = new Map<string, Intl.Collator>();
function collator(language: string): Intl.Collator {
  let cached = collators.get(language);
  if (!cached) {
    cached = new Intl.Collator(language, { numeric: true, sensitivity: 'base' });
    collators.set(language, cached);
  }
  return cached;
}

export function DataTable<T>(props: DataTableProps<T>) {
  const t = useT();
  const [filter, setFilter] = useState('');
  const [chosen, setChosen] = useState<ReadonlySet<string>>(new Set());
  const shownFilter = useDeferredValue(filter);
  const [sort, setSort] = useState(props.initialSort);
  const { rows, columns, filterBy } = props;

  const visible = useMemo(() => {
    const words = searchWords(shownFilter);
    const filtered =
      words.length > 0 && filterBy ? rows.filter((row) => matchesWords(filterBy(row), words)) : rows;
    const value = columns.find((column) => column.key === sort?.key)?.sort;
    if (!value) return filtered;
    const sign = sort?.descending ? -1 : 1;
    return [...filtered].sort((a, b) => sign * compareValues(value(a), value(b)));
  }, [rows, columns, filterBy, shownFilter, sort]);

  const { selection, rowKey } = props;
  const chosenRows = selection ? rows.filter((row) => chosen.has(rowKey(row))) : [];
  const clear = () => setChosen(new Set());

  return (
    <div className={props.inline ? 'ry-data-table ry-inline' : 'ry-data-table'}>
      {filterBy || props.actions ? (
        <div className="ry-toolbar">
          {selection && chosenRows.length > 0 ? (
            <div className="ry-bulk" role="toolbar" aria-label={t('table.actions')}>
              <span className="ry-bulk-count" role="status">
                {t('table.chosen', { count: chosenRows.length })}
              </span>
              {selection.actions(chosenRows)}
              <Button variant="link" onClick={clear}>
                {t('table.clearChoice')}
              </Button>
            </div>
          ) : (
            <>
              {filterBy ? (
                <SearchInput
                  className="ry-toolbar-filter"
                  aria-label={t('table.filter')}
                  placeholder={t('table.filter')}
                  value={filter}
                  onChange={(_, value) => setFilter(value)}
                  onClear={() => setFilter('')}
                  resetButtonLabel={t('action.clear')}
                />
              ) : null}
              {filterBy ? (
                <span className="ry-toolbar-count" role="status">
                  {visible.length === rows.length
                    ? t('table.count', { count: rows.length })
                    : t('table.countOf', { shown: visible.length, count: rows.length })}
                </span>
              ) : null}
              <div className="ry-toolbar-actions">{props.actions}</div>
            </>
          )}
        </div>
      ) : null}
      {rows.length === 0 ? (
        <div className="ry-empty-slot">{props.empty}</div>
      ) : (
        <TableBody
          {...props}
          rows={visible}
          sort={sort}
          onSort={(key) => setSort({ key, descending: sort?.key === key && !sort.descending })}
          chosen={chosen}
          onChoose={setChosen}
        />
      )}
    </div>
  );
}

interface BodyProps<T> extends DataTableProps<T> {
  readonly sort: DataTableProps<T>['initialSort'];
  readonly onSort: (key: string) => void;
  readonly chosen: ReadonlySet<string>;
  readonly onChoose: (chosen: ReadonlySet<string>) => void;
}

function TableBody<T>(props: BodyProps<T>) {
  const { label, rows, rowKey, sort, onSort, rowClass, selection, menu, chosen, onChoose } = props;
  const t = useT();
  const [menuAt, setMenuAt] = useState<{ place: MenuPosition; row: T }>();
  const scroller = useRef<HTMLDivElement>(null);
  /** The row whose checkbox was clicked last. A Shift-click changes all rows from there. */
  const anchor = useRef<string>(undefined);
  const selectable = selection ? rows.filter(selection.isSelectable).map(rowKey) : [];
  const choose = (key: string, event: Event) => {
    const from = event instanceof MouseEvent && event.shiftKey ? anchor.current : undefined;
    onChoose(toggled(chosen, selectable, from ?? key, key));
    anchor.current = key;
  };
  const isSingleNode = useIsSingleNode();
  const relevant = props.columns.filter(({ clusterOnly }) => !(clusterOnly && isSingleNode));
  const columns = useFittingColumns(scroller, relevant, (selection ? 44 : 0) + (menu ? 52 : 0));
  const virtual = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => rowHeight,
    overscan: 10,
    getItemKey: (index) => rowKey(rows[index] as T),
  });
  const items = virtual.getVirtualItems();
  const before = items[0]?.start ?? 0;
  const after = virtual.getTotalSize() - (items[items.length - 1]?.end ?? 0);
  return (
    <div ref={scroller} className="ry-table-scroller" tabIndex={0} role="region" aria-label={label}>
      <table className={props.wraps ? 'ry-table ry-wrapping' : 'ry-table'} aria-rowcount={rows.length + 1}>
        <caption className="ry-hidden">{label}</caption>
        <colgroup>
          {selection ? <col style={{ inlineSize: '44px' }} /> : null}
          {columns.map((column) => (
            <col
              key={column.key}
              className={responsiveClass(column)}
              style={column.width ? { inlineSize: column.width } : undefined}
            />
          ))}
          {menu ? <col style={{ inlineSize: '52px' }} /> : null}
        </colgroup>
        <thead>
          <tr>
            {selection ? <SelectAll keys={selectable} chosen={chosen} onChoose={onChoose} /> : null}
            {columns.map((column) => (
              <HeadCell
                key={column.key}
                column={column}
                direction={
                  sort?.key === column.key ? (sort.descending ? 'descending' : 'ascending') : undefined
                }
                onSort={onSort}
              />
            ))}
            {menu ? (
              <th scope="col">
                <span className="ry-hidden">{t('table.actions')}</span>
              </th>
            ) : null}
          </tr>
        </thead>
        <tbody>
          {before > 0 ? <tr aria-hidden style={{ blockSize: before }} /> : null}
          {items.map((item) => {
            const row = rows[item.index] as T;
            const isChosen = chosen.has(rowKey(row));
            return (
              <tr
                key={item.key}
                // Measure each row, because row heights vary on phones.
                ref={virtual.measureElement}
                data-index={item.index}
                aria-rowindex={item.index + 2}
                className={
                  [rowClass?.(row), isChosen ? 'ry-chosen' : ''].filter(Boolean).join(' ') || undefined
                }
                style={{ blockSize: rowHeight }}
                onContextMenu={(event) => {
                  if (!menu || menu.entries(row).length === 0) return;
                  event.preventDefault();
                  setMenuAt({ place: { x: event.clientX, y: event.clientY }, row });
                }}
              >
                {selection ? (
                  <td className="ry-check-cell">
                    {selection.isSelectable(row) ? (
                      <input
                        type="checkbox"
                        className="ry-check"
                        aria-label={t('table.choose', { name: selection.labelOf(row) })}
                        checked={isChosen}
                        onChange={(event) => choose(rowKey(row), event.nativeEvent)}
                      />
                    ) : null}
                  </td>
                ) : null}
                {columns.map((column) => (
                  <td key={column.key} className={cellClass(column)}>
                    {column.render(row)}
                  </td>
                ))}
                {menu ? (
                  <td className="ry-menu-cell">
                    {menu.entries(row).length > 0 ? (
                      <RowMenu
                        label={t('table.actionsOf', { name: menu.nameOf(row) })}
                        entries={() => menu.entries(row)}
                      />
                    ) : null}
                  </td>
                ) : null}
              </tr>
            );
          })}
          {after > 0 ? <tr aria-hidden style={{ blockSize: after }} /> : null}
        </tbody>
      </table>
      {rows.length === 0 ? <p className="ry-table-nothing">{t('table.nothing')}</p> : null}
      {menu && menuAt ? (
        <ContextMenu
          label={t('table.actionsOf', { name: menu.nameOf(menuAt.row) })}
          at={menuAt.place}
          entries={menu.entries(menuAt.row)}
          onClose={() => setMenuAt(undefined)}
        />
      ) : null}
    </div>
  );
}

/** Toggles `to`, and gives the rows up to `from` the same state if that row is still shown. */
function toggled(
  chosen: ReadonlySet<string>,
  keys: readonly string[],
  from: string,
  to: string,
): ReadonlySet<string> {
  const ends = [keys.indexOf(from), keys.indexOf(to)].filter((index) => index >= 0);
  const next = new Set(chosen);
  for (const key of keys.slice(Math.min(...ends), Math.max(...ends) + 1)) {
    if (chosen.has(to)) next.delete(key);
    else next.add(key);
  }
  return next;
}

/** Checkbox that selects or deselects all rows that match the filter. */
function SelectAll(props: {
  keys: readonly string[];
  chosen: ReadonlySet<string>;
  onChoose: (chosen: ReadonlySet<string>) => void;
}) {
  const t = useT();
  const { keys, chosen, onChoose } = props;
  const count = keys.filter((key) => chosen.has(key)).length;
  const all = count > 0 && count === keys.length;
  return (
    <th scope="col" className="ry-check-cell">
      <input
        type="checkbox"
        className="ry-check"
        aria-label={t('table.chooseAll')}
        ref={(box) => {
          if (box) box.indeterminate = count > 0 && !all;
        }}
        checked={all}
        disabled={keys.length === 0}
        onChange={() => onChoose(new Set(all ? [] : keys))}
      />
    </th>
  );
}

const responsiveClass = (column: { wide?: boolean; large?: boolean }): string | undefined =>
  column.large ? 'ry-large' : column.wide ? 'ry-wide' : undefined;

function cellClass(column: { numeric?: boolean; wide?: boolean; large?: boolean }): string | undefined {
  return [column.numeric ? 'ry-number' : '', responsiveClass(column)].filter(Boolean).join(' ') || undefined;
}

function HeadCell<T>(props: {
  column: Column<T>;
  direction: 'ascending' | 'descending' | undefined;
  onSort: (key: string) => void;
}) {
  const { column, direction, onSort } = props;
  return (
    <th
      scope="col"
      className={cellClass(column)}
      {...(column.sort ? { 'aria-sort': direction ?? 'none' } : {})}
    >
      {column.sort ? (
        <button type="button" className="ry-sort" onClick={() => onSort(column.key)}>
          {column.title}
          <span aria-hidden className="ry-sort-mark">
            {direction === 'ascending' ? '▲' : direction === 'descending' ? '▼' : ''}
          </span>
        </button>
      ) : (
        column.title
      )}
    </th>
  );
}
