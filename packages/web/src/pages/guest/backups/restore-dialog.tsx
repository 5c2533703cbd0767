import { Radio } from '@patternfly/react-core';
import { type GuestState, powerState } from '@ryokan/api/guest-actions.ts';
import { backupConfig } from '@ryokan/api/methods/backup/backup.ts';
import { backupRestoreConfig, backupRestoreDisk } from '@ryokan/api/methods/backup/backup-restore.ts';
import { lxcCreate } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import { isDeduplicated, isVmBackup } from '@ryokan/api/schema/volume-id.ts';
import { useState } from 'react';
import { type GuestRef, guestDisplayName, kindOf } from '../../../api/guest-kinds.ts';
import { useNextVmid, useResources } from '../../../api/hooks.ts';
import { useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { trackTask } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import { isDamaged, useStorages, type Volume } from '../../../api/volumes.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useChoice, useShownState } from '../../../forms/core/shown-state.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { usePoolField } from '../../../forms/pool-field.tsx';
import { VmidField } from '../../../forms/vmid-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import { useMayCreateGuest, useStorageWarning } from './restore-access.ts';
import { nodesThatCanRead, originalStorages } from './restore-target.ts';
import { useVolumeSizes } from './volume-sizes.tsx';

/**
 * Restore mode: create a new guest, overwrite the existing guest, restore a single disk, or restore only the
 * config.
 */
type RestoreMode = 'new' | 'over' | 'disk' | 'config';

/** Returns the keys of the disks in a VM backup, parsed from the `#qmdump#map` comments in its config. */
const diskKeysIn = (config: string): string[] =>
  [...config.matchAll(/^#qmdump#map:([^:]+):/gm)].map(([, key = '']) => key);

/** Returns why the server would refuse to replace the guest or its config. */
function useReplaceObstacle(guest: GuestRef, state: GuestState | undefined): string | undefined {
  const t = useT();
  const { node, vmid } = guest;
  const { data: config } = useCall(kindOf(guest).config, { node, vmid }, { enabled: state !== undefined });
  if (state === undefined) return undefined;
  if (state.template) return t('reason.template');
  if (config && 'protection' in config && config.protection) return t('reason.protected');
  return powerState(state) === 'stopped' ? undefined : t('backup.restoreOverRuns');
}

/**
 * Dialog for restoring a backup as a new guest or over the existing one. To overwrite, the user must type the
 * guest's VMID or name.
 */
export default function RestoreDialog(props: {
  /** The guest that the backup belongs to. Its `node` can read the backup, and is the default target. */
  guest: GuestRef & { readonly name?: string | undefined; readonly 'display-name'?: string | undefined };
  /**
   * Undefined if the guest no longer exists, in which case the backup can only be restored as a new guest.
   */
  state?: GuestState;
  volume: Volume;
  onClose: () => void;
}) {
  const t = useT();
  const format = useFormat();
  const { volume, onClose } = props;
  // After a VMID is reused, the backup can be of another guest type. It can then only become a new guest.
  const guest = { ...props.guest, type: isVmBackup(volume.volid) ? 'qemu' : 'lxc' } as const;
  const state = guest.type === props.guest.type ? props.state : undefined;
  const { node: source, vmid } = guest;
  const nextid = useNextVmid();
  const { rows } = useResources();
  const mayCreate = useMayCreateGuest();
  const mayAddDisk = useCan()(`/vms/${vmid}`, 'VM.Config.Disk');
  const [chosenMode, setMode] = useState<RestoreMode>();
  const mode = chosenMode ?? (mayCreate || state === undefined ? 'new' : 'over');
  const targets = nodesThatCanRead(rows, source, volume.volid);
  const [node, setNode] = useChoice(mode === 'new' ? targets : [source], source);
  const { storages, loaded } = useStorages(node, guest.type === 'lxc' ? 'rootdir' : 'images');
  const { data: config = '' } = useCall(backupConfig, { node: source, volume: volume.volid });
  const storageNames = storages.map((candidate) => candidate.storage);
  const storageWarning = useStorageWarning(node, originalStorages(config), storageNames);
  const replaces = mode === 'over';
  const [removesFirst, setRemovesFirst] = useShownState(replaces, false);
  const [keepDays, setKeepDays] = useShownState(replaces && !removesFirst, '3');
  const [disk, setDisk] = useState<string>();
  const [typedId, setTypedId] = useState<string>();
  const [typed, setTyped] = useShownState(replaces || mode === 'config', '');
  const [storage, setStorage] = useChoice(['', ...storageNames]);
  const supportsLiveRestore =
    guest.type === 'qemu' && (mode === 'new' || replaces) && isDeduplicated(volume.volid);
  const [live, setLive] = useShownState(supportsLiveRestore, false);
  const offersStart = !live && (mode === 'new' || replaces);
  const [start, setStart] = useShownState(offersStart, false);
  const isRemoved = !rows.some((row) => row.vmid === vmid);
  const proposed = isRemoved ? vmid : nextid;
  const newid = typedId ?? (proposed === undefined ? '' : String(proposed));
  const pool = usePoolField(vmid, newid);
  const taken = rows.some((row) => String(row.vmid) === newid);
  const obstacle = useReplaceObstacle(guest, state);
  const confirmed = [String(vmid), guest.name, guest['display-name']].includes(typed.trim());
  const disks = diskKeysIn(config);
  const sizes = useVolumeSizes(source, volume.volid, guest.type === 'lxc' && mode !== 'config');
  const ready = {
    new: Number(newid) >= 100 && !taken,
    over: confirmed && !obstacle && keepDays.trim() !== '',
    config: confirmed && !obstacle,
    disk: disks.length > 0,
  }[mode];
  const when = volume.ctime ? format.dateTime(volume.ctime) : volume.volid;
  return (
    <FormDialog
      title={t('backup.restoreTitle', { name: guestDisplayName(guest), when })}
      submit={t('backup.restore')}
      ready={ready}
      checks={
        isDamaged(volume) || volume.unreadable ? [{ state: 'warning', text: t('backup.restoreDamaged') }] : []
      }
      onClose={onClose}
      onSubmit={async () => {
        const part = { node, vmid, volume: volume.volid };
        if (mode === 'disk') {
          const target = storage ? { 'target-storage': storage } : {};
          const upid = await api.call(backupRestoreDisk, {
            ...part,
            disk: disk ?? disks[0] ?? '',
            ...target,
          });
          return trackTask(upid, `/${guest.type}/${vmid}/hardware`);
        }
        if (mode === 'config')
          return trackTask(await api.call(backupRestoreConfig, part), `/${guest.type}/${vmid}/summary`);
        const id = replaces ? vmid : Number(newid);
        const options = { node, vmid: id, start, ...(storage ? { storage } : {}) };
        const modeParams = replaces
          ? {
              force: true,
              ...(removesFirst ? { 'remove-first': true } : { 'keep-replaced': Number(keepDays) || 0 }),
            }
          : isRemoved
            ? pool.params
            : { ...pool.params, unique: true };
        const upid =
          guest.type === 'lxc'
            ? await api.call(lxcCreate, {
                ...options,
                ...modeParams,
                ...sizes.paramsFor(storage),
                ostemplate: volume.volid,
                restore: true,
              })
            : await api.call(qemuCreate, {
                ...options,
                ...modeParams,
                archive: volume.volid,
                ...(live ? { 'live-restore': true } : {}),
              });
        return trackTask(upid, `/${guest.type}/${id}/summary`);
      }}
    >
      {state === undefined ? null : (
        <fieldset className="ry-form-rows" aria-label={t('backup.restoreAs')}>
          <Radio
            id="restore-new"
            name="restore-as"
            label={t('backup.restoreNew')}
            description={t(mayCreate ? 'backup.restoreNewHelp' : 'reason.noPermission')}
            isDisabled={!mayCreate}
            isChecked={mode === 'new'}
            onChange={() => setMode('new')}
          />
          <Radio
            id="restore-over"
            name="restore-as"
            label={t('backup.restoreOver', { name: guestDisplayName(guest) })}
            description={obstacle ?? t('backup.restoreOverHelp')}
            isDisabled={obstacle !== undefined}
            isChecked={replaces}
            onChange={() => setMode('over')}
          />
          {guest.type === 'qemu' ? (
            <Radio
              id="restore-disk"
              name="restore-as"
              label={t('backup.restoreDisk')}
              description={t(mayAddDisk ? 'backup.restoreDiskHelp' : 'reason.noPermission')}
              isDisabled={!mayAddDisk}
              isChecked={mode === 'disk'}
              onChange={() => setMode('disk')}
            />
          ) : null}
          <Radio
            id="restore-config"
            name="restore-as"
            label={t('backup.restoreConfig')}
            description={obstacle ?? t('backup.restoreConfigHelp')}
            isDisabled={obstacle !== undefined}
            isChecked={mode === 'config'}
            onChange={() => setMode('config')}
          />
        </fieldset>
      )}
      {replaces ? (
        <>
          <Alert isInline variant="warning" title={t('backup.restoreLoses', { when })} />
          <CheckField
            id="remove-first"
            label={t('backup.removeFirst')}
            help={t('backup.removeFirstHelp')}
            value={removesFirst}
            onChange={setRemovesFirst}
          />
          {removesFirst ? null : (
            <NumberField
              id="keep-replaced"
              required
              label={t('backup.keepReplaced')}
              help={t('backup.keepReplacedHelp')}
              min={0}
              max={365}
              value={keepDays}
              onChange={setKeepDays}
            />
          )}
        </>
      ) : null}
      {mode === 'disk' ? (
        <SelectField
          id="disk"
          label={t('backup.disk')}
          value={disk ?? disks[0] ?? ''}
          onChange={setDisk}
          choices={disks.map((key) => ({ value: key, label: key }))}
        />
      ) : null}
      {mode === 'new' && rows.filter(({ type }) => type === 'node').length > 1 ? (
        <SelectField
          id="node"
          label={t('clone.target')}
          help={targets.length === 1 ? t('backup.onlyNode', { node }) : undefined}
          value={node}
          onChange={setNode}
          choices={targets.map((name) => ({ value: name, label: name }))}
        />
      ) : null}
      {mode === 'new' ? (
        <VmidField
          id="newid"
          value={newid}
          onChange={setTypedId}
          problem={taken ? t('problem.vmidUsed', { vmid: newid }) : undefined}
        />
      ) : null}
      {mode === 'new' ? pool.field : null}
      {mode === 'config' ? null : (
        <SelectField
          id="storage"
          name={['storage', 'target-storage']}
          label={t('clone.storage')}
          warning={storage === '' && loaded ? storageWarning : undefined}
          value={storage}
          onChange={setStorage}
          choices={[
            { value: '', label: t('backup.sameStorage') },
            ...storages.map((candidate) => ({ value: candidate.storage, label: candidate.storage })),
          ]}
        />
      )}
      {sizes.fields}
      {supportsLiveRestore ? (
        <CheckField
          id="live"
          label={t('backup.live')}
          help={t('backup.liveHelp')}
          value={live}
          onChange={setLive}
        />
      ) : null}
      {!offersStart ? null : (
        <CheckField id="start" label={t('backup.startAfter')} value={start} onChange={setStart} />
      )}
      {replaces || mode === 'config' ? (
        <TextField
          id="confirm"
          required
          check={() => (confirmed ? undefined : t('form.mismatch'))}
          label={t('remove.type', { vmid })}
          value={typed}
          onChange={setTyped}
        />
      ) : null}
    </FormDialog>
  );
}
