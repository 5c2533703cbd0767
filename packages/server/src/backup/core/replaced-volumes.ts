/** Decides which volumes of an existing guest a forced restore replaces, for VMs and containers alike. */

import { parseVolumeId, tryParseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { allProperties } from '../../guests/core/config/config-change.ts';
import type { ConfigProperties, GuestConfigFile } from '../../guests/core/config/config-file.ts';
import type { GuestDriver } from '../../guests/core/driver.ts';
import type { BackupStrategy } from './strategy.ts';

export interface Replacement {
  /** The configuration of the guest that is being replaced. */
  readonly before: GuestConfigFile;
  readonly restored: GuestConfigFile;
  /** Entries of the backed-up config for the disks whose data is in the backup. */
  readonly backedUp: ConfigProperties;
  /** Volumes that an earlier restore replaced and kept as unused disks. */
  readonly replacedEarlier?: readonly string[];
}

export interface OldVolumes {
  /** Attached disks for which the backup provides the data. */
  readonly replaced: readonly string[];
  /** Saved memory, which is useless without the snapshots that the restore removes. */
  readonly savedStates: readonly string[];
  /** All other volumes. They may hold the only copy of their data. */
  readonly preserved: readonly string[];
}

export function isOwnedBy(volid: string, vmid: number): boolean {
  const volume = tryParseVolumeName(parseVolumeId(volid).name);
  return volume?.kind === 'image' && volume.vmid === vmid;
}

/** Classifies the guest's own volumes that the restored configuration no longer references. */
export function classifyOldVolumes(
  strategy: BackupStrategy,
  vmid: number,
  replacement: Replacement,
): OldVolumes {
  const { driver } = strategy;
  const { before, restored } = replacement;
  const isOld = (volid: string) => isOwnedBy(volid, vmid) && !driver.config.referencesVolume(restored, volid);
  const sections = allProperties(before);
  const volumes = new Set(
    sections.flatMap((section) => volumesIn(driver, section).map(({ volid }) => volid)),
  );
  const current = volumesIn(driver, before.properties);
  const isReplaced = (volid: string) => {
    const uses = current.filter((use) => use.volid === volid);
    return uses.length > 0 && uses.every(({ key }) => backupReplaces(strategy, key, replacement));
  };
  const old = [...volumes].filter(isOld);
  return {
    replaced: old.filter(isReplaced),
    savedStates: [...new Set(sections.flatMap(({ vmstate }) => vmstate ?? []))].filter(isOld),
    preserved: old.filter((volid) => !isReplaced(volid)),
  };
}

/**
 * Returns whether the backup replaces the volume under `key`. A matching key is not enough, because the key
 * may have been assigned to another disk since the backup.
 */
export function backupReplaces(
  { driver, restorer }: BackupStrategy,
  key: string,
  { before, backedUp, replacedEarlier = [] }: Omit<Replacement, 'restored'>,
): boolean {
  const [current, saved] = [before.properties[key], backedUp[key]];
  if (current === undefined || saved === undefined) return false;
  const original = driver.config.volumeOf(key, saved);
  // If a restore has made the original an unused disk, the disk under `key` is its successor.
  const isSuperseded = (use: { key: string; volid: string }) =>
    use.key.startsWith('unused') && replacedEarlier.includes(use.volid);
  const originalHasMoved = volumesIn(driver, before.properties).some(
    (use) => use.volid === original && use.key !== key && !isSuperseded(use),
  );
  return !originalHasMoved && restorer.replacesVolume(key, current, saved);
}

export function volumesIn(
  driver: GuestDriver,
  properties: ConfigProperties,
): { key: string; volid: string }[] {
  return Object.entries(properties).flatMap(([key, text]) => {
    const volid = driver.config.isVolumeKey(key) ? driver.config.volumeOf(key, text) : undefined;
    return volid === undefined ? [] : [{ key, volid }];
  });
}
