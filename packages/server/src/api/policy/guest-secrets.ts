/** Shows the secret options of a guest only to callers who may change them. */
import type { Privilege } from '@ryokan/api/privileges.ts';
import { maskSecrets, unmaskItems } from '@ryokan/api/secrets/secrets.ts';
import type { Caller } from '../../access/caller.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import { maskConfigLine, secretGuestFields } from '../../guests/core/config/config-secrets.ts';

type Reader = Pick<Caller, 'can'>;

const guestPrivileges: Readonly<Record<string, Privilege>> = {
  check: 'VM.Config.Options',
  cipassword: 'VM.Config.Cloudinit',
  cmd: 'VM.Config.Options',
  entrypoint: 'VM.Config.Options',
  env: 'VM.Config.Options',
  'oci-config': 'VM.Config.Options',
};

/**
 * Only root@pam can set the other secret options, such as `args`. They are also shown with Sys.Modify, because an
 * administrator's token in Terraform would otherwise plan a change that it cannot apply.
 */
const shownTo = (reader: Reader, vmid: number | undefined) => (key: string) => {
  const privilege = guestPrivileges[key];
  if (privilege === undefined) return reader.can('/', ['Sys.Modify']);
  return reader.can(vmid === undefined ? '/vms' : `/vms/${vmid}`, [privilege]);
};

/** Returns the config as the reader may see it. The result must never be stored. */
export function shownConfig(reader: Reader, vmid: number, file: GuestConfigFile): GuestConfigFile {
  const shown = (properties: ConfigProperties) =>
    maskSecrets(secretGuestFields, properties, shownTo(reader, vmid));
  const shownSections = (sections: GuestConfigFile['snapshots']): GuestConfigFile['snapshots'] =>
    Object.setPrototypeOf(
      Object.fromEntries(Object.entries(sections).map(([name, section]) => [name, shown(section)])),
      null,
    );
  return {
    properties: shown(file.properties),
    pending: { ...file.pending, properties: shown(file.pending.properties) },
    snapshots: shownSections(file.snapshots),
    special: shownSections(file.special),
  };
}

/** Like `shownConfig`, for the text of a config. `vmid` is undefined for a backup of an unknown guest. */
export const shownConfigText = (reader: Reader, vmid: number | undefined, text: string): string =>
  text
    .split('\n')
    .map((line) => maskConfigLine(line, shownTo(reader, vmid)))
    .join('\n');

/** Replaces the masked lines in the text of a config with those of the stored text. */
export const withStoredLines = (text: string, stored: string): string =>
  unmaskItems('text', text.split(/\r?\n/), stored.split(/\r?\n/), (line) => maskConfigLine(line)).join('\n');
