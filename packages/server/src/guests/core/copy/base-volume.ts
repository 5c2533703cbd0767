/** Base volumes: those of templates, on which linked clones rest. */

import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { ConfigProperties } from '../config/config-file.ts';
import type { GuestKind } from '../guest-kind.ts';

export function isBaseVolume(volid: string): boolean {
  const name = tryParseVolumeName(parseVolumeId(volid).name);
  return name?.kind === 'image' && name.isBase;
}

/** The id that a volume gets when it becomes a base: of `vm-100-disk-0` `base-100-disk-0`, of `subvol-…` `basevol-…`. */
export function baseVolumeOf(volid: string): string {
  return volid.replace(
    /(^|[:/])(vm|subvol)-(\d+-[^/]*)$/,
    (_all, before, kind, rest) => `${before}${kind === 'vm' ? 'base' : 'basevol'}-${rest}`,
  );
}

/** Refuses to start a guest whose conversion to a template could not be completed: its base images are read-only. */
export function demandNoBase(kind: GuestKind, vmid: number, properties: ConfigProperties): void {
  const { type, label, unusedKeys } = kind;
  const base = Object.keys(properties).find((key) => {
    if (!kind.isVolumeKey(key) || unusedKeys.includes(key)) return false;
    const volid = kind.volumeOf(key, properties[key] ?? '');
    return volid !== undefined && isBaseVolume(volid);
  });
  if (base === undefined) return;
  const command = type === 'qemu' ? 'qm' : 'pct';
  throw new RyokanError(
    'state',
    msg(
      'guest.templateUnfinished',
    )`'${base}' of ${label} ${vmid} is already a base image, because the conversion to a template was interrupted. Complete it with '${command} template ${vmid}', then start a clone`,
  );
}
