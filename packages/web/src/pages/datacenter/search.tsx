import { FormSelect, FormSelectOption } from '@patternfly/react-core';
import { useMemo } from 'react';
import { useSearchParams } from 'react-router';
import { type Grouping, groupings, groupsOf, guestGroups, ungroupedLabels } from '../../api/guest-groups.ts';
import { useResources } from '../../api/hooks.ts';
import { isGuest, needsAttention, type Resource } from '../../api/rows.ts';
import { Empty } from '../../components/feedback/empty.tsx';
import { Loaded } from '../../components/feedback/loaded.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { ResourceTable } from '../../components/tables/resource-table.tsx';
import { useT } from '../../i18n/index.ts';
import { useSizing } from '../guest/sizing.tsx';

/** Table of the guests, or of other resources. The filters for type, pool and tag are stored in the URL. */
export default function SearchPage() {
  const t = useT();
  const { rows, loaded } = useResources();
  const [search, setSearch] = useSearchParams();
  const kind = search.get('kind') ?? 'guest';
  const isBySizing = kind === 'oversized' || kind === 'starved';
  const { answer, verdicts, column } = useSizing(isBySizing);
  const shown = useMemo(
    () =>
      rows.filter((row) => {
        for (const by of groupings) {
          const name = search.get(by);
          if (name !== null && !(isGuest(row) && groupsOf(row, by).includes(name))) return false;
        }
        if (kind === 'guest') return isGuest(row);
        if (kind === 'attention') return isGuest(row) && needsAttention(row);
        if (isBySizing) return isGuest(row) && verdicts.get(row.vmid)?.sizing === kind;
        if (kind === 'all') return isGuest(row) || row.type === 'node' || row.type === 'storage';
        return row.type === kind;
      }),
    [rows, kind, search, isBySizing, verdicts],
  );
  if (!loaded) return <Loading />;
  const unknown = answer.data?.filter(({ sizing }) => sizing === 'unknown').length ?? 0;
  const table = (
    <ResourceTable
      extraColumn={isBySizing ? column : undefined}
      label={t('tab.search')}
      rows={shown}
      empty={
        <Empty
          of={kind === 'storage' ? 'storages' : 'guests'}
          title={t(isBySizing || groupings.some((by) => search.has(by)) ? 'tree.nothing' : 'search.nothing')}
        />
      }
      actions={
        <>
          {groupings.map((by) => (
            <GroupFilter key={by} by={by} rows={rows} />
          ))}
          <FormSelect
            aria-label={t('search.kind')}
            value={kind}
            className="ry-kind"
            onChange={(_, value) =>
              setSearch((before) => {
                const next = new URLSearchParams(before);
                if (value === 'guest') next.delete('kind');
                else next.set('kind', value);
                return next;
              })
            }
          >
            <FormSelectOption value="all" label={t('search.all')} />
            <FormSelectOption value="guest" label={t('search.guests')} />
            <FormSelectOption value="attention" label={t('search.attention')} />
            <FormSelectOption value="oversized" label={t('search.oversized')} />
            <FormSelectOption value="starved" label={t('search.starved')} />
            <FormSelectOption value="qemu" label={t('summary.machines')} />
            <FormSelectOption value="lxc" label={t('summary.containers')} />
            <FormSelectOption value="node" label={t('search.nodes')} />
            <FormSelectOption value="storage" label={t('search.storages')} />
          </FormSelect>
        </>
      }
    />
  );
  if (!isBySizing) return table;
  return (
    <Loaded answer={answer}>
      {() => (
        <>
          {table}
          {unknown > 0 ? <p className="ry-subtle">{t('sizing.unknown', { guests: unknown })}</p> : null}
        </>
      )}
    </Loaded>
  );
}

/** No pool or tag can have this name. */
const anyGroup = '*';

function GroupFilter({ by, rows }: { by: Grouping; rows: readonly Resource[] }) {
  const t = useT();
  const [search, setSearch] = useSearchParams();
  const value = search.get(by) ?? anyGroup;
  const names = useMemo(() => guestGroups(rows, by).map(([name]) => name), [rows, by]);
  const choose = (name: string) => {
    const next = new URLSearchParams(search);
    if (name === anyGroup) next.delete(by);
    else next.set(by, name);
    setSearch(next);
  };
  const all = t(by === 'pool' ? 'group.allPools' : 'group.allTags');
  return (
    <FormSelect
      aria-label={t(by === 'pool' ? 'tab.pools' : 'guest.tags')}
      value={value}
      className="ry-kind ry-group-filter"
      onChange={(_, name) => choose(name)}
    >
      {[...new Set([anyGroup, ...names, value])].map((name) => (
        <FormSelectOption
          key={name}
          value={name}
          label={name === anyGroup ? all : name || t(ungroupedLabels[by])}
        />
      ))}
    </FormSelect>
  );
}
