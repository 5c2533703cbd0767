/** What a call changes in a configuration: which keys are set, removed or reverted, and what waits for the next start. */
import { ParameterError } from '@ryokan/api/errors.ts';
import {
  qemuConfigFields,
  qemuIpconfigKeys,
  qemuUnusedKeys,
  qemuVolumeKeys,
} from '@ryokan/api/schema/qemu-config.ts';
import { requireSshKeys } from '@ryokan/api/schema/ssh-keys.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigChange, configChanges, readChange } from '../core/config/config-change.ts';
import { isCdrom, isCloudInit, namesVolume, salvageDrive } from './drive-value.ts';

export {
  allProperties,
  type ConfigChange,
  pendingRows,
  shownValue,
  withPending,
} from '../core/config/config-change.ts';

/** Keys that hold at once, also while the guest runs: they say nothing to QEMU (those of cloud-init: to its next image). */
const immediate: ReadonlySet<string> = new Set([
  'name',
  'description',
  'tags',
  'onboot',
  'startup',
  'protection',
  'lock',
  'shares',
  'hookscript',
  'vmstatestorage',
  'migrate_downtime',
  'migrate_speed',
  'hotplug',
  ...['cicustom', 'cipassword', 'citype', 'ciuser', 'ciupgrade', 'nameserver', 'searchdomain', 'sshkeys'],
  ...qemuIpconfigKeys,
]);

/** Collects the change from a call's parameters. */
export function changeOf(params: Readonly<Record<string, unknown>>): ConfigChange {
  const { cdrom, ...rest }: Record<string, unknown> = params;
  // The older short form of a CD-ROM drive.
  if (typeof cdrom === 'string') rest.ide2 = /(^|,)media=/.test(cdrom) ? cdrom : `${cdrom},media=cdrom`;
  const change = readChange({ fields: qemuConfigFields }, rest);
  const { sshkeys } = change.set;
  return sshkeys === undefined
    ? change
    : { ...change, set: { ...change.set, sshkeys: checkedKeys(sshkeys) } };
}

/** Only the guest would notice that these are no keys: nobody could log in. Keys that PuTTY has saved are converted. */
function checkedKeys(encoded: string): string {
  let text: string;
  try {
    text = decodeURIComponent(encoded);
  } catch {
    throw new ParameterError({ sshkeys: msg('sshKeys.encoding')`the keys are not URL-encoded UTF-8` });
  }
  const keys = requireSshKeys('sshkeys', text);
  // What needs no conversion stays as it was given, byte for byte.
  return /BEGIN SSH2/.test(text) ? encodeURIComponent(keys) : encoded;
}

export const isVolumeKey = (key: string): boolean =>
  (qemuVolumeKeys as readonly string[]).includes(key) || (qemuUnusedKeys as readonly string[]).includes(key);

/** The volume of a disk; undefined for CD-ROM drives, empty drives and paths. */
export function volumeOf(key: string, text: string): string | undefined {
  const drive = salvageDrive(key, text);
  return drive && namesVolume(drive) && !isCdrom(drive) ? drive.file : undefined;
}

/** The same, and the image of a cloud-init drive: it is the guest's own, but is never kept as an unused disk. */
function ownVolumeOf(key: string, text: string): string | undefined {
  const drive = salvageDrive(key, text);
  return drive && isCloudInit(drive) && namesVolume(drive) ? drive.file : volumeOf(key, text);
}

export const { mergeChange, applyPending, namesAnywhere, inSnapshot, droppedVolumes } = configChanges({
  fields: qemuConfigFields,
  immediate,
  unusedKeys: qemuUnusedKeys,
  isVolumeKey,
  volumeOf,
  ownVolumeOf,
});
