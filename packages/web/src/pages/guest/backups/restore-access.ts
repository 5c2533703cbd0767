/** Checks what the user may restore, and where. Mirrors the server's api/policy/restore-access.ts. */
import { useResources } from '../../../api/hooks.ts';
import { useCan, usePathsWith } from '../../../api/privileges.ts';
import { useT } from '../../../i18n/index.ts';

/** A new guest needs `VM.Allocate` on a pool or on an unused VMID. */
export function useMayCreateGuest(): boolean {
  const can = useCan();
  const used = new Set(useResources().rows.map(({ vmid }) => `/vms/${vmid}`));
  const paths = usePathsWith('VM.Allocate').filter((path) => /^\/(?:vms\/|pool)/.test(path));
  return can('/vms/*', 'VM.Allocate') || paths.some((path) => !used.has(path));
}

/** Returns why the disks cannot return to their `original` storages. `listed` omits those hidden from the user. */
export function useStorageWarning(
  node: string,
  original: readonly string[],
  listed: readonly string[],
): string | undefined {
  const t = useT();
  const can = useCan();
  const forbidden = original.filter((name) => !can(`/storage/${name}`, 'Datastore.AllocateSpace'));
  if (forbidden.length > 0) return t('backup.storageForbidden', { storages: forbidden.join(', ') });
  const missing = original.filter((name) => !listed.includes(name));
  return missing.length > 0 ? t('backup.notOnTarget', { node, storages: missing.join(', ') }) : undefined;
}
