import type { Resource } from '../../../api/rows.ts';

const diskKey = /^(?:(?:scsi|sata|ide|virtio|efidisk|tpmstate|mp)\d+|rootfs)$/;

/** Returns the storages of a guest's disks that are not known to be shared. */
export function localStoragesOf(
  config: Readonly<Record<string, unknown>>,
  rows: readonly Resource[],
): string[] {
  const names = Object.entries(config).flatMap(([key, value]) =>
    diskKey.test(key) && !String(value).includes('media=cdrom')
      ? (/^(?:file=|volume=)?([\w.-]+):/.exec(String(value))?.[1] ?? [])
      : [],
  );
  const isShared = (name: string) => rows.some(({ storage, shared }) => storage === name && shared);
  return [...new Set(names)].filter((name) => !isShared(name));
}
