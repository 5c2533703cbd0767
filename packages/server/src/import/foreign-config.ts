/** Taking over the configuration file of a guest that ran under Proxmox VE. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type ConfigProperties, parseConfigFile } from '../guests/core/config/config-file.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, placeGuest } from '../guests/core/guest-store.ts';
import { approveScript } from '../guests/core/hookscript.ts';
import { isVolumeKey as isContainerVolume, volumeOf } from '../guests/lxc/config-change.ts';
import { markForeignConfig } from '../guests/qemu/command-line/hardware-version.ts';
import { allProperties, isVolumeKey } from '../guests/qemu/config-change.ts';
import { namesVolume, parseDrive } from '../guests/qemu/drive-value.ts';

export interface MissingVolume {
  /** Configuration key that names it. */
  readonly key: string;
  readonly volid: string;
}

/**
 * Enters the guest with this text: what is unknown here stays. A VM gets the hardware that it had. Rejects with 'failed'
 * and the line for a text that is no configuration, with 'parameter' for that of the other kind of guest, with 'exists'
 * when the VMID is taken. Gives the volumes that are not there (yet).
 */
export async function importConfig(
  services: GuestServices,
  type: GuestType,
  vmid: number,
  given: string,
  author: string,
): Promise<MissingVolume[]> {
  // An editor may have put a byte order mark in front.
  const text = given.replace(/^\ufeff/, '');
  const file = parseConfigFile(text, `given for ${type === 'qemu' ? 'VM' : 'CT'} ${vmid}`);
  demandType(type, file.properties, vmid);
  // What a failed copy leaves, or a file whose lines end in a way of their own.
  if (Object.keys(file.properties).every((key) => key === 'description')) {
    throw new RyokanError(
      'parameter',
      msg(
        'import.emptyConfig',
      )`The file has no settings of a guest. Copy it again from the node that it comes from.`,
    );
  }
  const wanted = new Map<string, MissingVolume>();
  for (const properties of allProperties(file)) {
    for (const [key, value] of Object.entries(properties)) {
      const volid = type === 'qemu' ? volumeOfVm(key, value) : volumeOfContainer(key, value);
      if (volid !== undefined && !wanted.has(volid)) wanted.set(volid, { key, volid });
    }
  }
  const stored = type === 'qemu' ? markForeignConfig(text) : text;
  await placeGuest(services.store, type, services.settings.node, vmid, stored, author);
  const { hookscript } = file.properties;
  // Only root@pam enters configurations. A script that is not there yet is approved by setting the option again.
  if (hookscript !== undefined) await approveScript(services, hookscript).catch(() => {});
  const missing: MissingVolume[] = [];
  for (const volume of wanted.values()) {
    if (!(await services.storage.info(volume.volid).catch(() => undefined))) missing.push(volume);
  }
  return missing;
}

/** Every container has a root file system, and no VM has one. */
function demandType(type: GuestType, { rootfs }: ConfigProperties, vmid: number): void {
  const found: GuestType = rootfs === undefined ? 'qemu' : 'lxc';
  if (found === type) return;
  throw new RyokanError(
    'parameter',
    found === 'lxc'
      ? msg(
          'lxc.configOfContainer',
        )`This is the configuration of a container. Import it with 'pct import-config ${vmid} FILE'.`
      : msg(
          'lxc.configOfVm',
        )`This is the configuration of a virtual machine. Import it with 'qm import-config ${vmid} FILE'.`,
    { context: { key: 'config' } },
  );
}

/** Undefined for a value that is not understood: it is kept all the same. */
function volumeOfVm(key: string, text: string): string | undefined {
  if (key === 'vmstate') return text;
  if (!isVolumeKey(key)) return undefined;
  try {
    const drive = parseDrive(key, text);
    return namesVolume(drive) ? drive.file : undefined;
  } catch {
    return undefined;
  }
}

const volumeOfContainer = (key: string, text: string): string | undefined =>
  isContainerVolume(key) ? volumeOf(key, text) : undefined;
