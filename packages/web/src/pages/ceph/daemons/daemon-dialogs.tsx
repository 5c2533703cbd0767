import { useState } from 'react';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { TextField } from '../../../forms/fields.tsx';
import { useT } from '../../../i18n/index.ts';
import { useNodeChoice } from '../fields.tsx';
import { TaskDialog } from '../task-dialog.tsx';
import { useCeph } from '../use-ceph.ts';
import { type Daemon, serviceName, useSafetyCheck } from './control.tsx';
import { type DaemonKind, daemonKinds } from './daemon-kinds.ts';

export function CreateDaemonDialog({ type, onClose }: { type: DaemonKind; onClose: () => void }) {
  const t = useT();
  const { daemons } = useCeph().summary;
  // The preferred node must not change when the new daemon appears.
  const [hosts] = useState(daemons.filter((daemon) => daemon.type === type).map(({ host }) => host));
  const [node, nodeField] = useNodeChoice(hosts);
  const [{ id }, bind] = useFields({ id: '' });
  const [address, setAddress] = useShownState(type === 'mon', '');
  const kind = daemonKinds[type];
  return (
    <TaskDialog
      title={t(kind.createLabel)}
      submit={t('word.create')}
      onClose={onClose}
      request={kind.create(node, id || node, address)}
    >
      <p>{t(kind.about)}</p>
      {nodeField}
      <TextField
        {...bind('id', 'daemon-id')}
        name={['monid', 'id', 'name']}
        label={t('column.name')}
        placeholder={node}
        mono
        trim
      />
      {type === 'mon' ? (
        <TextField
          id="daemon-mon-address"
          label={t('column.ip')}
          placeholder={t('form.automatic')}
          mono
          value={address}
          trim
          onChange={setAddress}
        />
      ) : null}
    </TaskDialog>
  );
}

export function DestroyDaemonDialog(props: { daemon: Daemon & { type: DaemonKind }; onClose: () => void }) {
  const t = useT();
  const { apiNode, onlineNodes } = useCeph();
  const { daemon } = props;
  const { type, id, host } = daemon;
  const isOnline = onlineNodes.includes(host);
  return (
    <TaskDialog
      {...useSafetyCheck(daemon, 'destroy')}
      danger
      title={t('ceph.destroyTitle', { name: serviceName(daemon) })}
      submit={t('ceph.destroy')}
      risk={t('form.overrideRisk.blocked')}
      onClose={props.onClose}
      request={daemonKinds[type].destroy(isOnline ? host : apiNode, id)}
    >
      <p>{t(isOnline ? 'ceph.destroyDaemon' : 'ceph.destroyOffline', { node: host })}</p>
    </TaskDialog>
  );
}
