/** Describes the settings that translate the owners on disk into the owners in a container's archive. */
import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import { requireLxcConfig } from '../../../guests/lxc/config.ts';
import { idRanges } from '../../../guests/lxc/ids.ts';
import { volumesToBackUp } from '../backed-up-volumes.ts';

export function idMappingOf(properties: ConfigProperties, vmid: number): string {
  const mounts = volumesToBackUp(properties).included.flatMap(({ key, value: { idmap } }) =>
    idmap === undefined ? [] : [[key, idmap]],
  );
  return JSON.stringify([idRanges(requireLxcConfig(properties, vmid)), mounts]);
}
