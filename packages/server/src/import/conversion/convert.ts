/**
 * Converts a config from another host into one for this node, with a note for every difference. The assistant, the
 * adoption, the OVF import and `import-config` all use it. They differ in how they obtain the volumes.
 */

import { type AnyText, msg } from '@ryokan/api/text.ts';
import { addedToBackups, volumeSizeText } from '../../backup/container/backed-up-volumes.ts';
import type { ConfigProperties } from '../../guests/core/config/config-file.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import type { GuestType } from '../../guests/core/guest-store.ts';
import { isCdrom, salvageDrive } from '../../guests/qemu/drive-value.ts';
import { printable } from '../../util/text/printable.ts';
import type { SourceNote } from '../assistant/source.ts';
import { isHostResource } from './host-resources.ts';
import { nearestMachine } from './machine.ts';
import { allowedOptions, isValidValue } from './options.ts';
import { shown, volumeIn } from './overrides.ts';

export interface ConversionRequest {
  readonly type: GuestType;
  /** The config or one of its sections, after `applyOverrides`. */
  readonly config: ConfigProperties;
  /** Values that the caller has decided, such as its volumes. Undefined drops a key, which the caller reports. */
  readonly resolved?: ReadonlyMap<string, string | undefined>;
  /** The keys that the user has chosen. They are kept as they are. */
  readonly overridden?: readonly string[];
  /** True if the user vouches for the whole config, so that the allow list does not apply. */
  readonly isTrusted?: boolean;
}

export interface Conversion {
  readonly config: Record<string, string>;
  readonly notes: SourceNote[];
}

export async function convertConfig(
  services: GuestServices,
  request: ConversionRequest,
): Promise<Conversion> {
  const { type, overridden = [], isTrusted = false } = request;
  const { config, notes }: Conversion = isTrusted
    ? { config: { ...request.config }, notes: [] }
    : filterConfig(request);
  if (type === 'lxc') notes.push(...backupNotes(config));
  const machine =
    type === 'qemu' && !overridden.includes('machine') && (await nearestMachine(services, config));
  return machine
    ? { config: { ...config, machine: machine.value }, notes: [...notes, machine.note] }
    : { config, notes };
}

/** Proxmox VE backs up only the mount points with `backup=1`, so the backups of such a container grow here. */
function backupNotes(config: ConfigProperties): SourceNote[] {
  return addedToBackups(config).map(({ key, value: { mp = '', size } }) => ({
    level: 'info',
    key,
    message: msg`[conversion.addedToBackups] Unlike in Proxmox VE, backups include the volume at '${printable(mp)}' (${volumeSizeText(size)}). To exclude it, set backup=0.`,
  }));
}

function filterConfig({ type, config: source, resolved = new Map(), overridden = [] }: ConversionRequest) {
  const allowed = allowedOptions(type, source);
  const config: Record<string, string> = {};
  const notes: SourceNote[] = [];
  for (const key of new Set([...Object.keys(source), ...Object.keys(allowed), ...resolved.keys()])) {
    const text = source[key];
    let value = resolved.has(key) ? resolved.get(key) : text;
    if (!resolved.has(key) && !overridden.includes(key)) {
      const candidate = allowed[key] ?? emptiedDrive(type, key, text);
      value = candidate !== undefined && isValidValue(type, key, candidate) ? candidate : undefined;
      if (text !== undefined && value !== text) notes.push(omission(type, key, text, candidate, value));
    }
    if (value !== undefined) config[key] = value;
  }
  if (config.boot)
    config.boot = config.boot.replace(/(?<=order=)[^,]*/, (order) =>
      order
        .split(';')
        .filter((key) => key in config)
        .join(';'),
    );
  return { config, notes };
}

/** Returns the value of a CD/DVD drive without its disc, and undefined for any other key. */
function emptiedDrive(type: GuestType, key: string, text: string | undefined): string | undefined {
  const drive = type === 'qemu' && /^(?:ide|sata|scsi)\d+$/.test(key) && salvageDrive(key, text ?? '');
  if (!drive || !isCdrom(drive)) return undefined;
  return drive.file === 'none' && !text?.includes('import-') ? text : 'none,media=cdrom';
}

function omission(
  type: GuestType,
  key: string,
  text: string,
  candidate: string | undefined,
  value: string | undefined,
): SourceNote {
  const note = (message: AnyText): SourceNote => ({ level: 'omitted', key, message });
  if (isHostResource(type, key, text))
    return {
      ...note(
        msg`[conversion.hostResource] '${printable(text)}' belongs to the old host, so the guest lacks it and any data on it.`,
      ),
      lacksData: true,
    };
  if (value?.includes('media=cdrom'))
    return note(
      msg`[assistant.discOmitted] The disc '${printable(volumeIn(text))}' is not copied, so the drive is empty.`,
    );
  if (value !== undefined)
    return note(msg`[assistant.reduced] '${printable(text)}' becomes '${printable(value)}'.`);
  return note(
    candidate === undefined
      ? msg`[assistant.omitted] '${shown(key, text)}' is not imported. Set it up again if the guest needs it.`
      : msg`[adopt.invalidValue] The value '${shown(key, text)}' is not valid here.`,
  );
}
