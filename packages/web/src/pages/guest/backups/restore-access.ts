/** Checks what the user may restore, and where. Mirrors the server's api/policy/restore-access.ts. */
import { useCan } from '../../../api/privileges.ts';
import { useT } from '../../../i18n/index.ts';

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
