import { useCan } from '../../api/privileges.ts';
import { useUnseen } from '../../api/visibility.ts';
import { useStorages } from '../../api/volumes.ts';
import { Alert } from '../../components/feedback/alert.tsx';
import { useT } from '../../i18n/index.ts';
import { useBridges } from '../bridge-field.tsx';
import { useDefaultPool } from '../pool-field.tsx';

const common = [
  'VM.Allocate',
  'VM.Config.CPU',
  'VM.Config.Memory',
  'VM.Config.Disk',
  'VM.Config.Network',
  'VM.Config.Options',
];

/** What each way of creating a guest needs with its default settings. */
const needs = {
  qemu: { disks: 'images', source: 'iso', privileges: [...common, 'VM.Config.HWType', 'VM.Config.CDROM'] },
  lxc: { disks: 'rootdir', source: 'vztmpl', privileges: common },
  import: { disks: 'images', source: 'import', privileges: [...common, 'VM.Config.HWType'] },
} as const;

/**
 * Lists the permissions that the user lacks for a new guest, before they fill in the form. It blocks nothing,
 * because a guest without a disk or network device needs fewer.
 */
export function MissingPermissions(props: {
  kind: keyof typeof needs;
  node: string;
  vmid: string;
  pool?: string;
}) {
  const { node, vmid } = props;
  const need = needs[props.kind];
  const t = useT();
  const can = useCan();
  const defaultPool = useDefaultPool(vmid);
  const pool = props.pool || defaultPool;
  const disks = useStorages(node, need.disks);
  const sources = useStorages(node, need.source);
  const network = useBridges(node);
  const hasUnseenStorages = useUnseen('storages') !== undefined;
  const missing: string[] = [];

  const lacking = need.privileges.filter(
    (privilege) => !can(`/vms/${vmid}`, privilege) && !(pool && can(`/pool/${pool}`, privilege)),
  );
  if (vmid !== '' && lacking.length > 0)
    missing.push(
      t('missing.guest', { privileges: lacking.join(', '), path: pool ? `/pool/${pool}` : '/vms' }),
    );
  // A user with a privilege on all objects (`*`) lacks no permission, even if the node has no such object.
  const storages = ['*', ...disks.inactive, ...disks.storages.map(({ storage }) => storage)];
  if (disks.loaded && !storages.some((name) => can(`/storage/${name}`, 'Datastore.AllocateSpace')))
    missing.push(t('missing.disks', { node }));
  if (sources.loaded && hasUnseenStorages && sources.storages.length + sources.inactive.length === 0)
    missing.push(t('missing.source', { node }));
  if (network.loaded && network.bridges.length === 0 && !can('/sdn/zones/localnetwork/*', 'SDN.Use'))
    missing.push(t('missing.bridge', { node }));

  if (missing.length === 0) return null;
  return (
    <Alert isInline variant="warning" title={t('missing.title')}>
      {missing.map((text) => (
        <p key={text}>{text}</p>
      ))}
    </Alert>
  );
}
