import { disksZfsRead } from '@ryokan/api/methods/storage/disks.ts';
import { useCall } from '../../../api/query.ts';
import { Badge } from '../../../components/badge.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Facts } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { DataTable } from '../../../components/tables/data-table.tsx';
import { useT } from '../../../i18n/index.ts';
import { healthTone } from './pool-list.ts';

/** A device line in the output of `zpool status`. */
interface Device {
  readonly name: string;
  readonly state?: string;
  readonly read?: number;
  readonly write?: number;
  readonly cksum?: number;
  readonly children?: readonly Device[];
}

interface Row extends Device {
  readonly key: string;
  readonly depth: number;
}

const rowsOf = (devices: readonly Device[], parentKey = '', depth = 0): Row[] =>
  devices.flatMap((device) => {
    const key = `${parentKey}/${device.name}`;
    return [{ ...device, key, depth }, ...rowsOf(device.children ?? [], key, depth + 1)];
  });

/** Shows the state and error counters of a ZFS pool and each of its disks. */
export function PoolStatusDialog(props: { node: string; name: string; onClose: () => void }) {
  const t = useT();
  const { node, name, onClose } = props;
  const answer = useCall(disksZfsRead, { node, name }, { staleTime: 0 });
  return (
    <Dialog title={t('disks.statusOf', { name })} size="large" onClose={onClose}>
      <Loaded answer={answer}>
        {({ state, status, action, scan, errors, children }) => (
          <div className="ry-form-rows">
            <Facts
              rows={[
                [
                  t('disks.health'),
                  <Badge key="h" tone={healthTone(state)}>
                    {state}
                  </Badge>,
                ],
                [t('column.status'), status],
                [t('disks.zfsAction'), action],
                [t('disks.zfsScan'), scan],
                [t('disks.zfsErrors'), errors],
              ]}
            />
            <DataTable<Row>
              inline
              label={t('disks.statusOf', { name })}
              rows={rowsOf(children as unknown as readonly Device[])}
              rowKey={({ key }) => key}
              empty={null}
              columns={[
                {
                  key: 'name',
                  title: t('disks.device'),
                  render: (row) => (
                    <div className="ry-id" style={{ paddingInlineStart: `${row.depth * 10}px` }}>
                      {row.name.replace(/^\/dev\//, '')}
                    </div>
                  ),
                },
                {
                  key: 'state',
                  title: t('disks.health'),
                  width: 'min(9rem, 30vw)',
                  render: ({ state: deviceState }) =>
                    deviceState === undefined ? (
                      ''
                    ) : (
                      <Badge tone={healthTone(deviceState)}>{deviceState}</Badge>
                    ),
                },
                {
                  key: 'errors',
                  title: t('disks.zfsCounts'),
                  width: 'min(20rem, 26vw)',
                  numeric: true,
                  render: ({ read = 0, write = 0, cksum = 0 }) => `${read} / ${write} / ${cksum}`,
                },
              ]}
            />
          </div>
        )}
      </Loaded>
    </Dialog>
  );
}
