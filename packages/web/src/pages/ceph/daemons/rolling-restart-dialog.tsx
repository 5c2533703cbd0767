import { cephClusterRestartBulk, cephNodeRestartBulk } from '@ryokan/api/methods/ceph/control.ts';
import { requestOf } from '../../../api/request.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { TaskDialog } from '../task-dialog.tsx';
import { useCeph } from '../use-ceph.ts';
import type { DaemonType } from './control.tsx';

export const daemonTitles = {
  mon: 'ceph.monitors',
  mgr: 'ceph.managers',
  mds: 'ceph.metadataServers',
  osd: 'ceph.osds',
} as const;

const switches = [
  ['only-outdated', 'ceph.rolling.onlyOutdated'],
  ['force', 'ceph.rolling.force'],
  ['resume', 'ceph.rolling.resume'],
] as const;

/** Restarts all daemons of a type. On the page of a node, a restart of OSDs covers only that node. */
export function RollingRestartDialog({ type, onClose }: { type: DaemonType; onClose: () => void }) {
  const t = useT();
  const { onlyNode } = useCeph();
  const node = type === 'osd' ? onlyNode : undefined;
  const [options, bind] = useFields({ 'only-outdated': false, force: false, resume: false });
  return (
    <TaskDialog
      title={`${t('ceph.rolling')}: ${t(daemonTitles[type])}`}
      submit={t('ceph.restart')}
      risk={t('form.overrideRisk.blocked')}
      onClose={onClose}
      request={
        node === undefined
          ? requestOf(cephClusterRestartBulk, { 'service-type': type, ...options })
          : requestOf(cephNodeRestartBulk, { node, 'service-type': 'osd', ...options })
      }
    >
      <p>{node === undefined ? t('ceph.rolling.cluster') : t('ceph.rolling.node', { node })}</p>
      {switches.map(([key, label]) => (
        <CheckField key={key} {...bind(key, `rolling-${key}`)} label={t(label)} />
      ))}
    </TaskDialog>
  );
}
