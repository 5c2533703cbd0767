import type { NodeStorage } from '../api/volumes.ts';
import type { Translate } from '../i18n/index.ts';

/** Supported formats for VM disks. */
export const diskFormats = ['raw', 'qcow2', 'vmdk', 'luks'] as const;
export type DiskFormat = (typeof diskFormats)[number];

/**
 * Returns the format choices for a new disk. These are the storage's default format and any other supported
 * format that is useful for new disks.
 */
export function newDiskFormats(
  t: Translate,
  formats: { readonly default?: string; readonly supported?: readonly string[] } | undefined,
): { value: string; label: string }[] {
  const offered = (formats?.supported ?? []).filter((format) => ['raw', 'qcow2', 'luks'].includes(format));
  return [
    { value: '', label: t('wizard.formatDefault', { format: formats?.default ?? 'qcow2' }) },
    ...offered.map((format) => ({ value: format, label: formatLabel(t, format) })),
  ];
}

/** Returns `format` if the storage supports it, otherwise '' for the default of the storage. */
export function offeredFormat<F extends string>(
  storages: readonly NodeStorage[],
  storage: string,
  format: F,
): F | '' {
  const supported: readonly string[] =
    storages.find((entry) => entry.storage === storage)?.formats?.supported ?? [];
  return supported.includes(format) ? format : '';
}

export const formatLabel = (t: Translate, format: string): string =>
  format === 'luks' ? t('wizard.formatEncrypted') : format;
