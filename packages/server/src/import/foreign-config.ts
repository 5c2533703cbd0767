/** Imports a guest config file from Proxmox VE. */

import { withoutByteOrderMark } from '@ryokan/api/decode-text.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { allProperties } from '../guests/core/config/config-change.ts';
import {
  type ConfigProperties,
  type GuestConfigFile,
  parseConfigFile,
  serializeConfigFile,
} from '../guests/core/config/config-file.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { type GuestType, registerGuest } from '../guests/core/guest-store.ts';
import { approveScript } from '../guests/core/hookscript.ts';
import { guestDrivers } from '../guests/drivers.ts';
import { markImportedConfig, newestHardware } from '../guests/qemu/command-line/hardware-version.ts';
import { isVolumeKey } from '../guests/qemu/config-change.ts';
import { parseDrive, refersToVolume } from '../guests/qemu/drive-value.ts';
import type { SourceNote } from './assistant/source.ts';
import { convertConfig } from './conversion/convert.ts';
import { grantBindMounts } from './conversion/host-resources.ts';
import { asWarning, startNotes } from './conversion/start-check.ts';

export interface MissingVolume {
  /** Config key that references the volume. */
  readonly key: string;
  readonly volid: string;
}

interface ImportRules {
  /** Returns the volume that a key references, including ISO images and saved memory. */
  volumeOf(key: string, text: string): string | undefined;
  textToStore(text: string): string;
}

const importRules: Readonly<Record<GuestType, ImportRules>> = {
  qemu: { volumeOf: volumeOfVm, textToStore: markImportedConfig },
  lxc: { volumeOf: volumeOfContainer, textToStore: (text) => text },
};

/**
 * Registers a guest from config text. Returns the referenced volumes that do not exist yet, and notes about changes
 * and about what prevents a start. Unknown keys are preserved, and a VM keeps its virtual hardware if it can. Throws:
 * - 'failed', with the line number, if the text cannot be parsed
 * - 'parameter' if the config is for the other guest type
 * - 'exists' if the VMID is taken
 */
export async function importConfig(
  services: GuestServices,
  type: GuestType,
  vmid: number,
  rawText: string,
  author: string,
): Promise<{ missing: MissingVolume[]; notes: SourceNote[] }> {
  const text = withoutByteOrderMark(rawText);
  const file = parseConfigFile(text, `given for ${guestDrivers[type].label} ${vmid}`);
  assertGuestType(type, file.properties, vmid);
  // A config without settings indicates a failed copy or unusual line endings.
  if (Object.keys(file.properties).every((key) => key === 'description')) {
    throw new RyokanError(
      'parameter',
      msg`[import.emptyConfig] the file has no settings of a guest. Copy it again from the node that it comes from`,
    );
  }
  const referenced = new Map<string, MissingVolume>();
  for (const properties of allProperties(file)) {
    for (const [key, value] of Object.entries(properties)) {
      const volid = importRules[type].volumeOf(key, value);
      if (volid !== undefined && !referenced.has(volid)) referenced.set(volid, { key, volid });
    }
  }
  const { converted, notes } = await convertFile(services, type, file);
  const stored = importRules[type].textToStore(
    notes.length > 0 ? serializeConfigFile(converted, type) : text,
  );
  await registerGuest(services.store, type, services.settings.node, vmid, stored, author);
  const { hookscript } = file.properties;
  // Only root@pam can import configs, so the script counts as approved. If the script does not exist yet,
  // root approves it later by setting the option again.
  if (hookscript !== undefined) await approveScript(services, hookscript).catch(() => {});
  // The start check below reports a folder that even root may not use.
  await grantBindMounts(services, type, file.properties, author).catch(() => {});
  const missing: MissingVolume[] = [];
  for (const volume of referenced.values()) {
    if (!(await services.storage.info(volume.volid).catch(() => undefined))) missing.push(volume);
  }
  const config = { ...(type === 'qemu' ? newestHardware : {}), ...converted.properties };
  return { missing, notes: [...notes, ...(await startNotes(services, type, vmid, config)).map(asWarning)] };
}

/** Converts the snapshots too, so that the guest still starts after a rollback. */
async function convertFile(services: GuestServices, type: GuestType, file: GuestConfigFile) {
  const notes = new Map<string, SourceNote>();
  const convert = async (section: ConfigProperties) => {
    const conversion = await convertConfig(services, { type, config: section, isTrusted: true });
    for (const note of conversion.notes) notes.set(String(note.message), note);
    return conversion.config;
  };
  const properties = await convert(file.properties);
  const snapshots: Record<string, ConfigProperties> = {};
  for (const [name, section] of Object.entries(file.snapshots)) snapshots[name] = await convert(section);
  const pending = { ...file.pending, properties: await convert(file.pending.properties) };
  return { converted: { ...file, properties, snapshots, pending }, notes: [...notes.values()] };
}

/**
 * Throws if the config is for the other guest type. Container configs always have `rootfs`, and VM configs
 * never do.
 */
function assertGuestType(type: GuestType, { rootfs }: ConfigProperties, vmid: number): void {
  const found: GuestType = rootfs === undefined ? 'qemu' : 'lxc';
  if (found === type) return;
  throw new RyokanError(
    'parameter',
    found === 'lxc'
      ? msg`[lxc.configOfContainer] this is the configuration of a container. Import it with 'pct import-config ${vmid} FILE'`
      : msg`[lxc.configOfVm] this is the configuration of a virtual machine. Import it with 'qm import-config ${vmid} FILE'`,
    { context: { key: 'config' } },
  );
}

/**
 * Returns the volume that a VM config key references. Returns undefined for an unparsable value, which is
 * still kept in the config.
 */
function volumeOfVm(key: string, text: string): string | undefined {
  if (key === 'vmstate') return text;
  if (!isVolumeKey(key)) return undefined;
  try {
    const drive = parseDrive(key, text);
    return refersToVolume(drive) ? drive.file : undefined;
  } catch {
    return undefined;
  }
}

function volumeOfContainer(key: string, text: string): string | undefined {
  const { config } = guestDrivers.lxc;
  return config.isVolumeKey(key) ? config.volumeOf(key, text) : undefined;
}
