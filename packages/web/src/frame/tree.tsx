import { Button, SearchInput } from '@patternfly/react-core';
import { useVirtualizer } from '@tanstack/react-virtual';
import { type KeyboardEvent, useDeferredValue, useEffect, useMemo, useRef, useState } from 'react';
import { useLocation, useNavigate } from 'react-router';
import { groupings, ungroupedLabels } from '../api/guest-groups.ts';
import { useNodeNames, useResources } from '../api/hooks.ts';
import { useCan } from '../api/privileges.ts';
import { hasFailed, isGuest, labelOf, offlineReason } from '../api/rows.ts';
import { Badge } from '../components/badge.tsx';
import { GuestName } from '../components/guest-name.tsx';
import { DatacenterIcon, GroupIcon, ObjectIcon } from '../components/object-icon.tsx';
import { ContextMenu, type MenuPosition } from '../components/tables/row-menu.tsx';
import { useT } from '../i18n/index.ts';
import { guestMenu } from '../pages/guest/actions/guest-menu.ts';
import { setPreferences, usePreferences } from '../util/preferences.ts';
import { currentIndex, groupedRows, type TreeRow, treeRows, typeahead } from './tree-rows.ts';

const rowHeight = 28;
/** Idle time after which typing starts a new typeahead search. */
const typeaheadMs = 800;

/** The virtualized resource tree. It is a single tab stop and supports arrow keys and typeahead. */
export function ResourceTree() {
  const t = useT();
  const { rows: resources, loaded } = useResources();
  const { collapsed, treeView } = usePreferences();
  const [filter, setFilter] = useState('');
  const shownFilter = useDeferredValue(filter);
  const rows = useMemo(() => {
    const options = { rootLabel: t('nav.datacenter'), collapsed: new Set(collapsed), filter: shownFilter };
    return treeView === 'node'
      ? treeRows(resources, options)
      : groupedRows(resources, treeView, t(ungroupedLabels[treeView]), options);
  }, [resources, collapsed, shownFilter, treeView, t]);
  return (
    <>
      <div className="ry-tree-filter">
        <SearchInput
          aria-label={t('tree.filter')}
          placeholder={t('tree.filter')}
          value={filter}
          onChange={(_, value) => setFilter(value)}
          onClear={() => setFilter('')}
          resetButtonLabel={t('action.clear')}
        />
        <select
          className="ry-tree-view"
          aria-label={t('tree.view')}
          value={treeView}
          onChange={({ target }) =>
            setPreferences({ treeView: groupings.find((by) => by === target.value) ?? 'node' })
          }
        >
          <option value="node">{t('tree.byNode')}</option>
          <option value="pool">{t('tree.byPool')}</option>
          <option value="tag">{t('tree.byTag')}</option>
        </select>
      </div>
      <TreeList rows={rows} />
      {loaded && shownFilter && rows.length === 1 ? (
        <p className="ry-tree-empty">
          {t('tree.nothing')}{' '}
          <Button variant="link" isInline onClick={() => setFilter('')}>
            {t('action.clear')}
          </Button>
        </p>
      ) : null}
    </>
  );
}

function toggle(row: TreeRow, collapsed: readonly string[]): void {
  setPreferences({
    collapsed: row.expanded ? [...collapsed, row.key] : collapsed.filter((key) => key !== row.key),
  });
}

function TreeList({ rows }: { rows: readonly TreeRow[] }) {
  const t = useT();
  const navigate = useNavigate();
  const { pathname, search } = useLocation();
  const { collapsed } = usePreferences();
  const scroller = useRef<HTMLDivElement>(null);
  const typed = useRef({ text: '', at: 0 });
  const [activeKey, setActiveKey] = useState<string>();
  const found = rows.findIndex((row) => row.key === activeKey);
  const current = currentIndex(rows, pathname, search);
  // A guest has a row for each of its tags. Select the one that was opened.
  const [openedKey, setOpenedKey] = useState<string>();
  const opened = rows.findIndex((row) => row.key === openedKey && row.path === rows[current]?.path);
  const selected = opened >= 0 ? opened : current;
  const active = found >= 0 ? found : Math.max(0, selected);
  const can = useCan();
  const nodes = useNodeNames().length;
  const [menuAt, setMenuAt] = useState<{ place: MenuPosition; key: string }>();
  const menuRow = rows.find((row) => row.key === menuAt?.key)?.resource;
  const virtual = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => rowHeight,
    overscan: 12,
  });

  const selectedKey = rows[selected]?.key;
  // Scroll to the selected row after navigation by a link or the palette, but not when the rows merely
  // change.
  // biome-ignore lint/correctness/useExhaustiveDependencies: scroll only when the selected resource changes
  useEffect(() => {
    setActiveKey(selectedKey);
    if (selected >= 0) virtual.scrollToIndex(selected, { align: 'auto' });
  }, [selectedKey]);

  // Restart the typeahead timer after rendering, so that a slow render does not count as a pause in typing.
  useEffect(() => {
    if (activeKey !== undefined) typed.current.at = performance.now();
  }, [activeKey]);

  const go = (index: number) => {
    const row = rows[Math.min(rows.length - 1, Math.max(0, index))];
    if (!row) return;
    setActiveKey(row.key);
    virtual.scrollToIndex(rows.indexOf(row), { align: 'auto' });
  };
  const open = (row: TreeRow | undefined) => {
    if (!row) return;
    setActiveKey(row.key);
    setOpenedKey(row.key);
    navigate(row.group ? row.path : pathFor(row, pathname, search));
  };

  const onKeyDown = (event: KeyboardEvent) => {
    const row = rows[active];
    if (!row || event.ctrlKey || event.metaKey || event.altKey) return;
    const page = Math.max(1, Math.floor((scroller.current?.clientHeight ?? 280) / rowHeight) - 1);
    const moves: Record<string, () => void> = {
      ArrowDown: () => go(active + 1),
      ArrowUp: () => go(active - 1),
      PageDown: () => go(active + page),
      PageUp: () => go(active - page),
      Home: () => go(0),
      End: () => go(rows.length - 1),
      Enter: () => open(row),
      ' ': () => open(row),
      ArrowRight: () =>
        row.expandable && !row.expanded ? toggle(row, collapsed) : row.expanded && go(active + 1),
      ArrowLeft: () =>
        row.expanded
          ? toggle(row, collapsed)
          : go(rows.findIndex((candidate) => candidate.key === row.parent)),
    };
    const move = moves[event.key];
    if (move) move();
    else if (event.key.length === 1) {
      const pause = event.timeStamp - typed.current.at;
      const text = pause > typeaheadMs ? event.key : typed.current.text + event.key;
      typed.current = { text, at: event.timeStamp };
      go(typeahead(rows, active, text));
    } else return;
    event.preventDefault();
  };

  return (
    <div
      ref={scroller}
      className="ry-tree-scroller"
      role="tree"
      aria-label={t('tree.label')}
      tabIndex={0}
      aria-activedescendant={rows[active] ? `tree-${rows[active].key}` : undefined}
      onKeyDown={onKeyDown}
      onContextMenu={(event) => {
        // Use the row under the pointer, or the active row if the menu was opened with the keyboard.
        const at = (event.target as Element).closest<HTMLElement>('[role=treeitem]');
        const key = at?.id.slice('tree-'.length) ?? rows[active]?.key;
        const row = rows.find((candidate) => candidate.key === key)?.resource;
        if (key === undefined || !row || !isGuest(row)) return;
        event.preventDefault();
        const box = (at ?? document.getElementById(`tree-${key}`))?.getBoundingClientRect();
        const byKey = event.clientX === 0 || !at;
        setMenuAt({
          key,
          place: byKey && box ? { x: box.left + 24, y: box.bottom } : { x: event.clientX, y: event.clientY },
        });
      }}
    >
      <div role="none" style={{ blockSize: virtual.getTotalSize(), position: 'relative' }}>
        {virtual.getVirtualItems().map((item) => {
          const row = rows[item.index] as TreeRow;
          return (
            <div
              key={row.key}
              id={`tree-${row.key}`}
              role="treeitem"
              tabIndex={-1}
              aria-level={row.level}
              aria-setsize={row.setSize}
              aria-posinset={row.position}
              aria-selected={item.index === selected}
              {...(row.expandable ? { 'aria-expanded': row.expanded } : {})}
              className={`ry-tree-row${item.index === selected ? ' ry-selected' : ''}${item.index === active ? ' ry-active' : ''}`}
              style={{
                transform: `translateY(${item.start}px)`,
                paddingInlineStart: (row.level - 1) * 14 + 2,
              }}
              onClick={() => open(row)}
              onKeyDown={() => undefined}
            >
              <Twisty row={row} onToggle={() => toggle(row, collapsed)} />
              {row.resource ? (
                <ObjectIcon row={row.resource} />
              ) : row.group ? (
                <GroupIcon by={row.group.by} />
              ) : (
                <DatacenterIcon />
              )}
              <Label row={row} />
              {row.resource && isGuest(row.resource) && hasFailed(row.resource) ? (
                <Badge tone="bad">{t('state.failed')}</Badge>
              ) : null}
            </div>
          );
        })}
      </div>
      {menuAt && menuRow && isGuest(menuRow) ? (
        <ContextMenu
          label={t('table.actionsOf', { name: labelOf(menuRow) })}
          at={menuAt.place}
          entries={guestMenu(menuRow, { can, t, nodes })}
          onClose={() => setMenuAt(undefined)}
        />
      ) : null}
    </div>
  );
}

/**
 * Returns the row's path. Keeps the current tab when moving between resources of the same type, and otherwise
 * opens the first tab.
 */
export function pathFor(row: Pick<TreeRow, 'path'>, pathname: string, search: string): string {
  const [, fromKind, ...fromRest] = pathname.split('/');
  const [, kind] = row.path.split('/');
  const tab = fromRest[kind === 'storage' ? 2 : 1];
  const part = new URLSearchParams(search).get('part');
  return fromKind === kind && tab
    ? `${row.path}/${tab}${part ? `?${new URLSearchParams({ part })}` : ''}`
    : row.path;
}

function Twisty({ row, onToggle }: { row: TreeRow; onToggle: () => void }) {
  if (!row.expandable) return <span className="ry-twisty" />;
  return (
    // Hidden from screen readers, because the arrow keys also expand and collapse the row, and the row itself
    // has `aria-expanded`.
    <span
      className={row.expanded ? 'ry-twisty ry-open' : 'ry-twisty'}
      aria-hidden
      onClick={(event) => {
        event.stopPropagation();
        onToggle();
      }}
    >
      <svg viewBox="0 0 8 8" width="8" height="8" aria-hidden>
        <path d="M2.2 1 5.6 4 2.2 7" fill="none" stroke="currentColor" strokeWidth="1.4" />
      </svg>
    </span>
  );
}

function Label({ row }: { row: TreeRow }) {
  const { resource } = row;
  const t = useT();
  const reason = resource && offlineReason(resource);
  if (!resource || !isGuest(resource))
    return (
      <span className="ry-tree-label" title={reason && t(reason)}>
        {row.label}
        {row.group ? <span className="ry-tree-vmid"> ({row.group.count})</span> : null}
        {row.failingOn?.length ? (
          <span className="ry-lock"> · {t('tree.failingOn', { nodes: row.failingOn.join(', ') })}</span>
        ) : null}
        {resource?.type === 'node' && resource.status === 'offline' ? (
          <span className="ry-lock"> · {t('state.offline')}</span>
        ) : null}
      </span>
    );
  const noNode = row.hasNoNode && t('tree.noNode', { node: resource.node });
  return (
    <span className="ry-tree-label" title={noNode}>
      <GuestName guest={resource} />
      {noNode ? <span className="ry-lock"> · {noNode}</span> : null}
      {resource.lock ? <span className="ry-lock"> · {resource.lock}</span> : null}
    </span>
  );
}
