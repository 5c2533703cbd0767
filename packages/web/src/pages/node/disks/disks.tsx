import { Button } from '@patternfly/react-core';
import { disksList } from '@ryokan/api/methods/storage/disks.ts';
import { useEffect, useState } from 'react';
import { onTaskEnd } from '../../../api/live.ts';
import { useCall } from '../../../api/query.ts';
import { hasAreaPrivilege } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import { Loading } from '../../../components/feedback/loading.tsx';
import { type Column, DataTable } from '../../../components/tables/data-table.tsx';
import type { MenuEntry } from '../../../components/tables/row-menu.tsx';
import { type PlainKey, type Translate, useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import type { NodeTabProps } from '../node-page.tsx';
import { ClearDisk, CreateOnDisk } from './disk-dialogs.tsx';
import type { Disk } from './disk-layout.ts';
import { ReplaceDialog } from './replace-dialog.tsx';
import { SmartDialog } from './smart-dialog.tsx';

/** Types of tasks that modify disks. The list is refetched when such a task ends. */
const diskTaskPattern = /^(disk|wipe|dir(create|remove)|lvm|zfs|ceph)/;

interface Open {
  readonly what: 'wipe' | 'gpt' | 'create' | 'smart';
  readonly disk: Disk;
}

export default function NodeDisks({ node }: NodeTabProps) {
  const t = useT();
  const format = useFormat();
  const [partitions, setPartitions] = useState(false);
  const [open, setOpen] = useState<Open>();
  const [isReplacing, setReplacing] = useState(false);
  const { data, error, refetch } = useCall(disksList, { node, 'include-partitions': partitions });
  useEffect(
    () => onTaskEnd((task) => void (task.node === node && diskTaskPattern.test(task.type) && refetch())),
    [node, refetch],
  );
  if (error && !data)
    return (
      <div className="ry-summary">
        <ErrorNotice error={error} onRetry={refetch} />
      </div>
    );
  if (!data) return <Loading />;
  const columns: Column<Disk>[] = [
    {
      key: 'devpath',
      title: t('disks.device'),
      sort: (disk) => disk.devpath,
      render: (disk) => <span className="ry-id">{disk.devpath}</span>,
    },
    {
      key: 'type',
      title: t('word.type'),
      width: '6rem',
      wide: true,
      sort: (disk) => disk.type,
      render: (disk) => disk.type,
    },
    {
      key: 'usage',
      title: t('disks.usage'),
      sort: (disk) => disk.used,
      render: (disk) => (disk.used ? usageText(t, disk) : <Badge tone="good">{t('disks.unused')}</Badge>),
    },
    {
      key: 'size',
      title: t('column.size'),
      width: 'min(7rem, 20vw)',
      numeric: true,
      sort: (disk) => disk.size,
      render: (disk) => format.bytes(disk.size),
    },
    {
      key: 'model',
      title: t('disks.model'),
      wide: true,
      sort: (disk) => disk.model,
      render: (disk) => disk.model ?? '',
    },
    {
      key: 'serial',
      title: t('disks.serial'),
      wide: true,
      render: (disk) => <span className="ry-id">{disk.serial ?? ''}</span>,
    },
    {
      key: 'health',
      title: t('disks.health'),
      width: '8rem',
      wide: true,
      sort: (disk) => disk.health,
      render: (disk) => <Health disk={disk} />,
    },
    {
      key: 'wearout',
      title: t('disks.wear'),
      numeric: true,
      wide: true,
      sort: (disk) => (typeof disk.wearout === 'number' ? disk.wearout : undefined),
      render: (disk) => (typeof disk.wearout === 'number' ? format.percent(disk.wearout / 100) : ''),
    },
  ];
  const mayChange = hasAreaPrivilege('nodes', 'Sys.Modify');
  return (
    <>
      <DataTable<Disk>
        label={t('tab.disks')}
        rows={data}
        rowKey={(disk) => disk.devpath}
        initialSort={{ key: 'devpath' }}
        empty={<Empty title={t('disks.none')} />}
        columns={columns}
        actions={
          <>
            {mayChange ? (
              <Button variant="secondary" size="sm" onClick={() => setReplacing(true)}>
                {t('disks.replace')}
              </Button>
            ) : null}
            <Button
              variant="secondary"
              size="sm"
              aria-pressed={partitions}
              onClick={() => setPartitions(!partitions)}
            >
              {t('disks.partitions')}
            </Button>
          </>
        }
        menu={{
          nameOf: (disk) => disk.devpath,
          entries: (disk) => [
            {
              key: 'smart',
              label: t('disks.smart'),
              reason: disk.health === undefined ? t('disks.noSmart') : undefined,
              onClick: () => setOpen({ what: 'smart', disk }),
            },
            ...(mayChange ? entriesOf(t, disk, setOpen) : []),
          ],
        }}
      />
      {open?.what === 'wipe' || open?.what === 'gpt' ? (
        <ClearDisk node={node} disk={open.disk} what={open.what} onClose={() => setOpen(undefined)} />
      ) : null}
      {isReplacing ? <ReplaceDialog node={node} onClose={() => setReplacing(false)} /> : null}
      {open?.what === 'smart' ? (
        <SmartDialog node={node} disk={open.disk} onClose={() => setOpen(undefined)} />
      ) : null}
      {open?.what === 'create' ? (
        <CreateOnDisk node={node} disk={open.disk} disks={data} onClose={() => setOpen(undefined)} />
      ) : null}
    </>
  );
}

const uses: Readonly<Record<string, PlainKey>> = {
  mounted: 'disks.mounted',
  partitions: 'disks.partitioned',
};

/** Describes what uses a disk, such as `Mounted: /srv` or `LVM: volume group pve`. */
function usageText(t: Translate, { used = '', usage }: Disk): string {
  const known = uses[used];
  const by = usage
    ?.replaceAll(/\bvolume group (\S+)/g, (_, name: string) => t('disks.volumeGroup', { name }))
    .replaceAll(/\bZFS pool (\S+)/g, (_, name: string) => t('disks.pool', { name }));
  return [known ? t(known) : used, by].filter(Boolean).join(': ');
}

function Health({ disk: { health } }: { disk: Disk }) {
  if (!health || health === 'UNKNOWN') return null;
  return <Badge tone={health === 'FAILED' ? 'bad' : 'good'}>{health}</Badge>;
}

/**
 * Returns the menu entries that modify a disk. A disk in use cannot be modified, and a disk with leftover
 * data must be wiped first.
 */
function entriesOf(t: Translate, disk: Disk, onOpen: (open: Open) => void): MenuEntry[] {
  const usage = disk.used === undefined ? undefined : usageText(t, disk);
  const busy = disk.usage === undefined || usage === undefined ? undefined : t('disks.inUse', { usage });
  const taken = busy ?? (usage === undefined ? undefined : t('disks.wipeFirst', { usage }));
  return [
    {
      key: 'create',
      label: t('disks.create'),
      reason: taken,
      onClick: () => onOpen({ what: 'create', disk }),
    },
    {
      key: 'gpt',
      label: t('disks.initgpt'),
      reason: taken,
      onClick: () => onOpen({ what: 'gpt', disk }),
    },
    {
      key: 'wipe',
      label: t('disks.wipe'),
      danger: true,
      reason: busy,
      onClick: () => onOpen({ what: 'wipe', disk }),
    },
  ];
}
