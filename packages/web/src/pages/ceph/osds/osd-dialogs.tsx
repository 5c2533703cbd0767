import { cephOsdDestroy, cephOsdMetadata, cephOsdOut } from '@ryokan/api/methods/ceph/osd.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Dialog } from '../../../components/dialog.tsx';
import { Facts } from '../../../components/facts.tsx';
import { Loaded } from '../../../components/feedback/loaded.tsx';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { CheckField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { useSafetyCheck } from '../daemons/control.tsx';
import { TaskDialog } from '../task-dialog.tsx';
import { refreshCeph, useCeph } from '../use-ceph.ts';
import type { Osd } from './osd-rows.ts';

export interface OsdDialogProps {
  readonly osd: Osd;
  readonly onClose: () => void;
}

/** Returns the node of the OSD. If that node is offline, another node handles the request. */
function useNodeOf({ host }: Osd): string {
  const { apiNode, onlineNodes } = useCeph();
  return onlineNodes.includes(host) ? host : apiNode;
}

const volumeLabels = { block: 'column.disk', db: 'ceph.osd.dbDisk', wal: 'ceph.osd.walDisk' } as const;

export function OsdDetailsDialog({ osd, onClose }: OsdDialogProps) {
  const t = useT();
  const format = useFormat();
  const answer = useCall(cephOsdMetadata, { node: useNodeOf(osd), osdid: osd.id });
  const id = (text: string) => <span className="ry-id">{text}</span>;
  return (
    <Dialog title={osd.name} size="medium" onClose={onClose}>
      <Loaded answer={answer}>
        {({ osd: process, devices }) => (
          <Facts
            rows={[
              [t('column.node'), osd.host],
              ...devices.map(({ device, dev_node: path, physical_device: disks, size, type }) => {
                const facts = [disks, format.bytes(size), type].filter(Boolean).join(', ');
                return [t(volumeLabels[device]), id(`${path} (${facts})`)] as const;
              }),
              [t('ceph.osd.encrypted'), t(process.encrypted ? 'word.yes' : 'word.no')],
              [t('word.version'), process.version],
              ['PID', process.pid],
              [t('column.memory'), process.mem_usage > 0 ? format.bytes(process.mem_usage) : undefined],
              [t('ceph.network'), id(process.front_addr)],
              [t('ceph.clusterNetwork'), id(process.back_addr)],
            ]}
          />
        )}
      </Loaded>
    </Dialog>
  );
}

export function MarkOutDialog({ osd, onClose }: OsdDialogProps) {
  const t = useT();
  const { apiNode: node } = useCeph();
  return (
    <ConfirmDialog
      title={t('ceph.osd.markOutTitle', { name: osd.name })}
      confirm={t('ceph.osd.markOut')}
      onClose={onClose}
      request={requestOf(cephOsdOut, { node, osdid: osd.id })}
      refresh={refreshCeph}
    >
      <p>{t('ceph.osd.markOutBody')}</p>
    </ConfirmDialog>
  );
}

export function DestroyOsdDialog({ osd, onClose }: OsdDialogProps) {
  const t = useT();
  const node = useNodeOf(osd);
  const isLocal = node === osd.host;
  const [cleanup, setCleanup] = useShownState(isLocal, true, false);
  const { name, id: osdid } = osd;
  return (
    <TaskDialog
      {...useSafetyCheck({ type: 'osd', id: String(osdid) }, 'destroy')}
      danger
      title={t('ceph.destroyTitle', { name })}
      submit={t('ceph.destroy')}
      destroys={name}
      risk={t('ceph.risk.lastCopy')}
      onClose={onClose}
      request={requestOf(cephOsdDestroy, { node, osdid, cleanup })}
    >
      <p>{isLocal ? t('ceph.osd.destroyBody') : t('ceph.destroyOffline', { node: osd.host })}</p>
      {isLocal ? (
        <CheckField id="osd-cleanup" label={t('ceph.osd.cleanup')} value={cleanup} onChange={setCleanup} />
      ) : null}
    </TaskDialog>
  );
}
