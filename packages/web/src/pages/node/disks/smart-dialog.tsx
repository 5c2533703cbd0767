import { disksSmart } from '@ryokan/api/methods/storage/disks.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Empty } from '../../../components/feedback/empty.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import type { Disk } from './disk-layout.ts';

/** Shows the SMART data of a disk, as an attribute table for ATA and as plain text for NVMe. */
export function SmartDialog({ node, disk, onClose }: { node: string; disk: Disk; onClose: () => void }) {
  const t = useT();
  const answer = useCall(disksSmart, { node, disk: disk.devpath });
  return (
    <Dialog
      title={t('disks.smartOf', { disk: disk.devpath })}
      about={[disk.model, disk.serial].filter(Boolean).join(', ')}
      size="large"
      onClose={onClose}
    >
      <Loaded answer={answer}>
        {({ attributes, text }) =>
          attributes ? (
            <DataTable
              label={t('disks.smart')}
              rows={attributes}
              rowKey={(attribute) => attribute.id}
              initialSort={{ key: 'name' }}
              empty={<Empty title={t('disks.noSmart')} />}
              columns={[
                {
                  key: 'name',
                  title: t('column.name'),
                  sort: (attribute) => attribute.name,
                  render: (attribute) => (
                    <>
                      {attribute.name.replaceAll('_', ' ')}{' '}
                      {/[a-z]/i.test(attribute.fail) ? (
                        <Badge tone="bad">{attribute.fail.replaceAll('_', ' ')}</Badge>
                      ) : null}
                    </>
                  ),
                },
                {
                  key: 'value',
                  title: t('word.value'),
                  width: '4rem',
                  numeric: true,
                  render: (attribute) => attribute.value,
                },
                {
                  key: 'worst',
                  title: t('disks.smartWorst'),
                  width: '6rem',
                  numeric: true,
                  wide: true,
                  render: (attribute) => attribute.worst,
                },
                {
                  key: 'threshold',
                  title: t('disks.smartThreshold'),
                  width: '6rem',
                  numeric: true,
                  wide: true,
                  render: (attribute) => attribute.threshold,
                },
                {
                  key: 'raw',
                  title: t('disks.smartRaw'),
                  width: 'min(14rem, 26vw)',
                  render: (attribute) => <span className="ry-id">{attribute.raw}</span>,
                },
              ]}
            />
          ) : (
            <pre>{text || t('disks.noSmart')}</pre>
          )
        }
      </Loaded>
    </Dialog>
  );
}
