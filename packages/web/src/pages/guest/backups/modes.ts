/** Backup modes for a running guest. */
import type { Key } from '../../../i18n/index.ts';

export const backupModes = ['snapshot', 'suspend', 'stop'] as const;
export type BackupMode = (typeof backupModes)[number];

export const modeNames = {
  snapshot: 'backup.mode.snapshot',
  suspend: 'backup.mode.suspend',
  stop: 'backup.mode.stop',
} as const satisfies Record<BackupMode, Key>;

export const modeHelp = {
  snapshot: 'backup.modeHelp.snapshot',
  suspend: 'backup.modeHelp.suspend',
  stop: 'backup.modeHelp.stop',
} as const satisfies Record<BackupMode, Key>;
