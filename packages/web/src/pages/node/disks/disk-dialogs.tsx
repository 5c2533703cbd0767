/**
 * Dialogs for wiping a disk and for creating a storage on empty disks. The user confirms by typing the disk's
 * serial number, or its device path if it has none.
 */

import {
  disksDirectoryCreate,
  disksInitGpt,
  disksLvmCreate,
  disksThinCreate,
  disksWipe,
  disksZfsCreate,
} from '@ryokan/api/methods/storage/disks.ts';
import { useState } from 'react';
import { requestOf } from '../../../api/request.ts';
import { ConfirmDialog } from '../../../components/confirm-dialog.tsx';
import { Alert } from '../../../components/feedback/alert.tsx';
import { useFields } from '../../../forms/core/use-fields.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { isStorageName, storageNameHelp } from '../../../forms/storage-name.ts';
import { type Translate, useT } from '../../../i18n/index.ts';
import { useFormat } from '../../../util/use-format.ts';
import type { Disk } from './disk-layout.ts';
import {
  levelsFor,
  type RaidLevel,
  type StorageKind,
  storageKinds,
  toleratedDiskFailures,
  usableSpace,
} from './disk-layout.ts';

const nameOf = ({ devpath, model, serial }: Disk): string =>
  [devpath, model, serial].filter(Boolean).join(', ');
const confirmationOf = ({ devpath, serial: name = devpath }: Disk, t: Translate) => ({
  label: t('disks.confirm', { name }),
  accepted: [name],
});

interface Props {
  readonly node: string;
  readonly disk: Disk;
  readonly onClose: () => void;
}

/** Confirms wiping a disk or initializing it with a new partition table. */
export function ClearDisk({ node, disk, what, onClose }: Props & { readonly what: 'wipe' | 'gpt' }) {
  const t = useT();
  const wipes = what === 'wipe';
  return (
    <ConfirmDialog
      title={t(wipes ? 'disks.wipeTitle' : 'disks.initTitle', { disk: disk.devpath })}
      confirm={t(wipes ? 'disks.wipe' : 'disks.initialize')}
      confirmation={confirmationOf(disk, t)}
      onClose={onClose}
      request={requestOf(wipes ? disksWipe : disksInitGpt, { node, disk: disk.devpath })}
    >
      <Alert isInline variant="warning" title={t('disks.lost')}>
        {nameOf(disk)}
      </Alert>
    </ConfirmDialog>
  );
}

export function CreateOnDisk({ node, disk, disks, onClose }: Props & { readonly disks: readonly Disk[] }) {
  const t = useT();
  const format = useFormat();
  const [{ kind, name, level }, bind] = useFields({
    kind: 'lvmthin' as StorageKind,
    name: '',
    level: 'single' as RaidLevel,
  });
  const [extraDisks, setExtraDisks] = useState<readonly string[]>([]);
  const free = disks.filter(
    (candidate) => candidate.used === undefined && candidate.devpath !== disk.devpath,
  );
  const chosen = [disk, ...free.filter((candidate) => extraDisks.includes(candidate.devpath))];
  const levels = levelsFor(chosen.length);
  const raidlevel = levels.includes(level) ? level : (levels[0] ?? 'single');
  const labels: Readonly<Record<StorageKind, string>> = {
    lvmthin: 'LVM-thin',
    zfs: 'ZFS',
    directory: t('disks.directory'),
    lvm: 'LVM',
  };
  const levelText = (raidLevel: RaidLevel, disks: number) =>
    disks === 0
      ? t('disks.raidNone')
      : disks === 1
        ? t('disks.raidOne', { level: raidLevel })
        : t('disks.raidMany', { level: raidLevel, disks });
  const usable = usableSpace(
    kind,
    raidlevel,
    (kind === 'zfs' ? chosen : [disk]).map(({ size }) => size),
  );
  const createRequest = () => {
    const common = { node, name, add_storage: true };
    const device = disk.devpath;
    if (kind === 'lvmthin') return requestOf(disksThinCreate, { ...common, device });
    if (kind === 'lvm') return requestOf(disksLvmCreate, { ...common, device });
    if (kind === 'directory') return requestOf(disksDirectoryCreate, { ...common, device });
    const devices = chosen.map((member) => member.devpath).join(',');
    return requestOf(disksZfsCreate, { ...common, devices, raidlevel });
  };
  const toggle = (path: string, on: boolean) =>
    setExtraDisks(on ? [...extraDisks, path] : extraDisks.filter((other) => other !== path));
  return (
    <ConfirmDialog
      title={t('disks.createTitle', { disk: disk.devpath })}
      confirm={t('disks.create')}
      disabled={!isStorageName(name)}
      confirmation={confirmationOf(disk, t)}
      onClose={onClose}
      request={createRequest()}
    >
      <SelectField
        {...bind('kind', 'disk-kind')}
        label={t('word.type')}
        help={t('disks.kindHelp')}
        choices={storageKinds.map((option) => ({ value: option, label: labels[option] }))}
      />
      <TextField
        {...bind('name', 'disk-storage')}
        name="name"
        label={t('column.name')}
        required
        mono
        {...storageNameHelp(name, t)}
      />
      {kind === 'zfs' && free.length > 0 ? (
        <fieldset className="ry-form-rows">
          <legend className="ry-small-heading">{t('disks.more')}</legend>
          {free.map((freeDisk) => (
            <CheckField
              key={freeDisk.devpath}
              id={`disk-${freeDisk.devpath}`}
              label={`${nameOf(freeDisk)} (${format.bytes(freeDisk.size)})`}
              value={extraDisks.includes(freeDisk.devpath)}
              onChange={(on) => toggle(freeDisk.devpath, on)}
            />
          ))}
        </fieldset>
      ) : null}
      {kind === 'zfs' ? (
        <SelectField
          id="disk-raid"
          label={t('disks.raid')}
          value={raidlevel}
          onChange={bind('level').onChange}
          choices={levels.map((option) => ({
            value: option,
            label: levelText(option, toleratedDiskFailures(option, chosen.length)),
          }))}
        />
      ) : null}
      <p>{t('disks.usable', { size: format.bytes(usable) })}</p>
      <Alert isInline variant="warning" title={t('disks.lost')}>
        {(kind === 'zfs' ? chosen : [disk]).map((member) => (
          <div key={member.devpath}>{nameOf(member)}</div>
        ))}
      </Alert>
    </ConfirmDialog>
  );
}
