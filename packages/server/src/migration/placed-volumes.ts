/** Points a migrating guest's config at the copies of its volumes. */
import type { ConfigProperties, GuestConfigFile } from '../guests/core/config/config-file.ts';
import type { ConfigRules } from '../guests/core/driver.ts';

export interface PlacedVolume {
  /** Volume ID on the target. */
  readonly volid: string;
  /** Size in the config format. If omitted, the size is unchanged. */
  readonly size?: string | undefined;
}

/**
 * Replaces the volumes in the current and pending config. `placed` is keyed by the volume ID on the source. All volumes
 * are replaced in one pass, because a copy gets the first free name, which may be the source name of another volume.
 */
export function withPlacedVolumes(
  rules: ConfigRules,
  file: GuestConfigFile,
  placed: ReadonlyMap<string, PlacedVolume>,
): GuestConfigFile {
  const copies = new Set([...placed.values()].map(({ volid }) => volid));
  const replaced = (properties: ConfigProperties) =>
    Object.fromEntries(
      Object.entries(properties).flatMap(([key, text]) => {
        const volid = (rules.isVolumeKey(key) ? rules.volumeOf(key, text) : undefined) ?? '';
        const copy = placed.get(volid);
        // An unused disk that stayed on another node must not come to mean the copy that has taken its name.
        if (!copy && copies.has(volid) && rules.unusedKeys.includes(key)) return [];
        return [[key, copy ? rules.withVolume(key, text, copy.volid, copy.size) : text]];
      }),
    );
  return {
    ...file,
    properties: replaced(file.properties),
    pending: { ...file.pending, properties: replaced(file.pending.properties) },
  };
}
