import { lxcMigrate, lxcMigratePrecondition } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { qemuMigrate, qemuMigratePrecondition } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { type TextsByProperty, textIn } from '@ryokan/api/text.ts';
import { useState } from 'react';
import { guestDisplayName } from '../../../api/guest-kinds.ts';
import { useCall } from '../../../api/query.ts';
import type { Guest } from '../../../api/rows.ts';
import { trackTask } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { useStorages } from '../../../api/volumes.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { SelectField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';

/** An empty storage ID keeps each disk on the storage with the same name. */
const sameStorage = '';

interface Props {
  readonly guest: Guest;
  readonly onClose: () => void;
}

/**
 * Dialog for migrating a running or stopped guest to another node. Shows which disks and guests will move
 * with it.
 */
export default function MigrateDialog(props: Props) {
  return props.guest.type === 'lxc' ? <MigrateContainer {...props} /> : <MigrateVm {...props} />;
}

function MigrateVm({ guest, onClose }: Props) {
  const t = useT();
  const { node, vmid } = guest;
  const { data } = useCall(qemuMigratePrecondition, { node, vmid }, { staleTime: 0 });
  const disks = (data?.local_disks ?? []).filter((disk) => !disk.cdrom);
  return (
    <MigrateForm
      guest={guest}
      onClose={onClose}
      content="images"
      found={
        data && {
          nodes: data.allowed_nodes,
          excluded: data.not_allowed_nodes,
          dependentHaResources: data['dependent-ha-resources'] ?? [],
          disks,
          localResources: data.running
            ? data.local_resources.filter((key) => !data['mapped-resource-info'][key]?.['live-migration'])
            : [],
          help: t(data.running ? 'migrate.online' : 'migrate.offline'),
        }
      }
      move={(target, storage) =>
        api.call(qemuMigrate, {
          node,
          vmid,
          target,
          ...(data?.running ? { online: true } : {}),
          ...(disks.length > 0 ? { 'with-local-disks': true } : {}),
          ...(storage === sameStorage ? {} : { targetstorage: storage }),
        })
      }
    />
  );
}

function MigrateContainer({ guest, onClose }: Props) {
  const t = useT();
  const { node, vmid } = guest;
  const { data } = useCall(lxcMigratePrecondition, { node, vmid }, { staleTime: 0 });
  return (
    <MigrateForm
      guest={guest}
      onClose={onClose}
      content="rootdir"
      found={
        data && {
          nodes: data['allowed-nodes'],
          excluded: data['not-allowed-nodes'],
          dependentHaResources: data['dependent-ha-resources'] ?? [],
          disks: data.local_disks,
          localResources: data.local_resources,
          help: t(data.running ? 'migrate.restart' : 'migrate.offlineContainer'),
        }
      }
      move={(target, storage) =>
        api.call(lxcMigrate, {
          node,
          vmid,
          target,
          ...(data?.running ? { restart: true } : {}),
          ...(storage === sameStorage ? {} : { 'target-storage': storage }),
        })
      }
    />
  );
}

interface MigrationPreconditions {
  readonly nodes: readonly string[];
  readonly excluded: Readonly<Record<string, BlockingReasons>>;
  /** HA resources that migrate together with this guest. */
  readonly dependentHaResources: readonly string[];
  readonly disks: readonly { readonly volid: string; readonly size?: number | undefined }[];
  /** Host devices or directories that block the migration. */
  readonly localResources: readonly string[];
  readonly help: string;
}

interface BlockingReasons {
  readonly 'ha-reason'?: string;
  readonly texts?: TextsByProperty;
  readonly unavailable_storages?: readonly string[];
  readonly unavailable_bridges?: readonly string[];
  readonly missing_cpu_flags?: readonly string[];
  readonly 'unavailable-resources'?: readonly string[];
  readonly 'blocking-ha-resources'?: readonly { readonly sid: string }[];
}

function MigrateForm(
  props: Props & {
    readonly content: 'images' | 'rootdir';
    readonly found: MigrationPreconditions | undefined;
    readonly move: (target: string, storage: string) => Promise<string>;
  },
) {
  const { guest, onClose, content, found, move } = props;
  const t = useT();
  const format = useFormat();
  const [chosen, setChosen] = useState<string>();
  const [storage, setStorage] = useState(sameStorage);
  const {
    nodes = [],
    localResources: bound = [],
    disks = [],
    dependentHaResources: companions = [],
    excluded = {},
  } = found ?? {};
  const target = chosen ?? nodes[0] ?? '';
  const { storages } = useStorages(target || guest.node, content);
  return (
    <FormDialog
      title={t('migrate.title', { name: guestDisplayName(guest) })}
      submit={t('migrate.submit')}
      ready={target !== '' && bound.length === 0}
      onClose={onClose}
      onSubmit={async () => trackTask(await move(target, storage))}
    >
      {found && nodes.length === 0 ? <Alert isInline variant="warning" title={t('migrate.noNode')} /> : null}
      {bound.length > 0 ? (
        <Alert isInline variant="warning" title={t('migrate.localResources', { keys: bound.join(', ') })} />
      ) : null}
      <SelectField
        id="target"
        label={t('clone.target')}
        value={target}
        onChange={setChosen}
        choices={nodes.map((node) => ({ value: node, label: node }))}
        help={found?.help}
      />
      {Object.entries(excluded).map(([node, blockingReasons]) => (
        <ExcludedNode key={node} node={node} blockingReasons={blockingReasons} />
      ))}
      {companions.length > 0 ? (
        <Alert isInline variant="info" title={t('migrate.companions', { guests: companions.join(', ') })} />
      ) : null}
      {disks.length > 0 ? (
        <>
          <Alert isInline variant="info" title={t('migrate.localDisks')}>
            {disks.map(({ volid, size }) => (
              <div key={volid}>
                {volid} {size === undefined ? null : `(${format.bytes(size)})`}
              </div>
            ))}
          </Alert>
          <SelectField
            id="target-storage"
            label={t('clone.storage')}
            value={storage}
            onChange={setStorage}
            choices={[
              { value: sameStorage, label: t('migrate.keepStorage') },
              ...storages.map((entry) => ({ value: entry.storage, label: entry.storage })),
            ]}
          />
        </>
      ) : null}
    </FormDialog>
  );
}

function ExcludedNode({ node, blockingReasons }: { node: string; blockingReasons: BlockingReasons }) {
  const t = useT();
  const {
    unavailable_storages: storages,
    unavailable_bridges: bridges,
    missing_cpu_flags: flags,
    'unavailable-resources': devices,
  } = blockingReasons;
  const blocking = blockingReasons['blocking-ha-resources'] ?? [];
  const haReason = textIn(blockingReasons, 'ha-reason');
  const reason = () => {
    if (haReason) return `${node}: ${localized(haReason)}`;
    if (storages) return t('migrate.missingStorages', { node, storages: storages.join(', ') });
    if (bridges) return t('migrate.missingBridges', { node, bridges: bridges.join(', ') });
    if (devices) return t('migrate.missingDevices', { node, devices: devices.join(', ') });
    if (flags) return t('migrate.missingCpuFlags', { node, flags: flags.join(', ') });
    return t('migrate.blocked', { node, guests: blocking.map(({ sid }) => sid).join(', ') });
  };
  return <p className="ry-subtle">{reason()}</p>;
}
