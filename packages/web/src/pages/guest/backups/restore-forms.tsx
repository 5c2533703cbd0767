/** One form for each mode of the restore dialog. They are hooks, so that the dialog stays open when the mode changes. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  backupRestoreConfig,
  backupRestoreDifferential,
  backupRestoreDisk,
} from '@ryokan/api/methods/backup/backup-restore.ts';
import { lxcCreate, lxcFeature } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import { qemuFeature } from '@ryokan/api/methods/qemu/qemu-copy.ts';
import { isDeduplicated } from '@ryokan/api/schema/volume-id.ts';
import type { GuestRef } from '../../../api/guest-kinds.ts';
import { cachedGuest } from '../../../api/guest-names.ts';
import { useResources } from '../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { diskContentOf, useTargetStorages } from '../../../api/volumes.ts';
import { useChoice, useShownState } from '../../../forms/core/shown-state.ts';
import type { StepProps } from '../../../forms/core/step-dialog.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField } from '../../../forms/fields.tsx';
import { usePoolField } from '../../../forms/pool-field.tsx';
import { useNewVmid } from '../../../forms/vmid-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { useStorageWarning } from './restore-access.ts';
import { nodesThatCanRead, originalStorages } from './restore-target.ts';
import { useVolumeSizes } from './volume-sizes.tsx';

export interface Backup {
  /** The guest that the backup belongs to. Its `node` can read the backup. */
  readonly guest: GuestRef;
  readonly volume: string;
  /** The config of the guest in the backup. */
  readonly config: string;
}

/** `page` is the page that the toast links to after the restore. */
type RestoreForm = StepProps & { readonly page: string };

function useStorage({ guest, config }: Backup, node: string) {
  const t = useT();
  const { storages, loaded } = useTargetStorages(node, diskContentOf(guest));
  const names = storages.map(({ storage }) => storage);
  const warning = useStorageWarning(node, originalStorages(config), names);
  const [storage, setStorage] = useChoice(['', ...names]);
  const field = (
    <SelectField
      id="storage"
      name={['storage', 'target-storage']}
      label={t('clone.storage')}
      warning={storage === '' && loaded ? warning : undefined}
      value={storage}
      onChange={setStorage}
      empty={t('backup.sameStorage')}
      choices={names}
    />
  );
  return [storage || undefined, field] as const;
}

/** The part that is the same for a new guest and an overwritten one. */
function useWholeGuest(
  backup: Backup,
  params: ParamsOf<typeof qemuCreate> & Partial<ParamsOf<typeof lxcCreate>>,
) {
  const t = useT();
  const { guest, volume } = backup;
  const [storage, storageField] = useStorage(backup, params.node);
  const sizes = useVolumeSizes(guest.node, volume, guest.type === 'lxc');
  const supportsLive = guest.type === 'qemu' && isDeduplicated(volume);
  const [live, setLive] = useShownState(supportsLive, false);
  const [start, setStart] = useShownState(!live, false);
  const options = { ...params, start, storage };
  return {
    page: `${params.vmid}/summary`,
    request:
      guest.type === 'lxc'
        ? requestOf(lxcCreate, {
            ...options,
            ...sizes.paramsFor(storage ?? ''),
            ostemplate: volume,
            restore: true,
          })
        : requestOf(qemuCreate, { ...options, archive: volume, 'live-restore': live || undefined }),
    children: (
      <>
        {storageField}
        {sizes.fields}
        {supportsLive ? (
          <CheckField
            id="live"
            label={t('backup.live')}
            help={t('backup.liveHelp')}
            value={live}
            onChange={setLive}
          />
        ) : null}
        {live ? null : (
          <CheckField id="start" label={t('backup.startAfter')} value={start} onChange={setStart} />
        )}
      </>
    ),
  };
}

export function useNewGuestForm(backup: Backup): RestoreForm {
  const t = useT();
  const { node: source, vmid } = backup.guest;
  const { rows } = useResources();
  const nodes = rows.filter(({ type }) => type === 'node');
  const targets = nodesThatCanRead(rows, source, backup.volume);
  const [node, setNode] = useChoice(targets, source);
  const exists = rows.some((row) => row.vmid === vmid);
  const { newid, isFree, vmidField } = useNewVmid(exists ? undefined : vmid);
  const pool = usePoolField(vmid, newid);
  const form = useWholeGuest(backup, {
    node,
    vmid: Number(newid),
    ...pool.params,
  });
  const children = (
    <>
      {nodes.length > 1 ? (
        <SelectField
          id="node"
          label={t('clone.target')}
          help={targets.length === 1 ? t('backup.onlyNode', { node }) : undefined}
          value={node}
          onChange={setNode}
          choices={targets}
        />
      ) : null}
      {vmidField}
      {pool.field}
      {form.children}
    </>
  );
  return { ...form, ready: isFree, children };
}

export function useOverwriteForm(backup: Backup): RestoreForm {
  const t = useT();
  const { node, vmid } = backup.guest;
  const [{ removesFirst }, bind] = useFields({ removesFirst: false });
  const form = useWholeGuest(backup, { node, vmid, force: true, 'remove-first': removesFirst || undefined });
  const children = (
    <>
      <CheckField
        {...bind('removesFirst', 'remove-first')}
        label={t('backup.removeFirst')}
        help={t('backup.removeFirstHelp')}
      />
      {form.children}
    </>
  );
  return { ...form, children };
}

export function useDifferentialForm({ guest, volume }: Backup, isShown: boolean): RestoreForm {
  const t = useT();
  const { node, vmid } = guest;
  const maySnapshot = canOnGuest(useCan(), cachedGuest(vmid) ?? guest, 'VM.Snapshot');
  const feature = guest.type === 'lxc' ? lxcFeature : qemuFeature;
  const { data } = useCall(feature, { node, vmid, feature: 'snapshot' }, { enabled: isShown });
  const unsupported = data && !data.hasFeature ? t('backup.snapshotUnsupported') : undefined;
  const obstacle = maySnapshot ? unsupported : t('reason.noPermission');
  const [snapshot, setSnapshot] = useShownState(!obstacle, true, false);
  const [acceptsLoss, setAcceptsLoss] = useShownState(Boolean(obstacle), false);
  return {
    page: `${vmid}/summary`,
    ready: !obstacle || acceptsLoss,
    request: requestOf(backupRestoreDifferential, { node, vmid, volume, snapshot }),
    children: (
      <>
        <CheckField
          id="snapshot"
          label={t('backup.snapshotFirst')}
          help={obstacle || t('backup.snapshotFirstHelp')}
          disabled={Boolean(obstacle)}
          value={snapshot}
          onChange={setSnapshot}
        />
        {obstacle ? (
          <CheckField
            id="without-snapshot"
            label={t('backup.withoutSnapshot')}
            help={t('backup.withoutSnapshotHelp')}
            value={acceptsLoss}
            onChange={setAcceptsLoss}
          />
        ) : null}
      </>
    ),
  };
}

export function useDiskForm(backup: Backup): RestoreForm {
  const t = useT();
  const { node, vmid } = backup.guest;
  const disks = [...backup.config.matchAll(/^#qmdump#map:([^:]+):/gm)].map(([, key = '']) => key);
  const [disk, setDisk] = useChoice(disks);
  const [storage, storageField] = useStorage(backup, node);
  return {
    page: `${vmid}/hardware`,
    ready: disk !== '',
    request: requestOf(backupRestoreDisk, {
      node,
      vmid,
      volume: backup.volume,
      disk,
      'target-storage': storage,
    }),
    children: (
      <>
        <SelectField id="disk" label={t('column.disk')} value={disk} onChange={setDisk} choices={disks} />
        {storageField}
      </>
    ),
  };
}

export const configForm = ({ guest: { node, vmid }, volume }: Backup): RestoreForm => ({
  page: `${vmid}/summary`,
  request: requestOf(backupRestoreConfig, { node, vmid, volume }),
  children: null,
});
