import { useResources } from '../../api/hooks.ts';
import {
  canOnGuest,
  useCan,
  useCanAnywhere,
  usePathsWith,
  usePermissionTable,
} from '../../api/privileges.ts';
import { isGuest } from '../../api/rows.ts';
import { hasAreaPrivilege } from '../../api/session.ts';

/**
 * A new guest needs `VM.Allocate` on a pool or on an unused VMID. On an existing guest, it only allows removal. It also
 * needs a storage, or a template to clone.
 */
export function useMayCreateGuest(): boolean {
  const can = useCan();
  const { rows } = useResources();
  const hasStorage = useCanAnywhere('Datastore.AllocateSpace');
  const paths = usePathsWith('VM.Allocate').filter((path) => /^\/(?:vms\/|pool)/.test(path));
  if (!usePermissionTable()) return hasAreaPrivilege('vms', 'VM.Allocate');
  const hasTemplate = rows.some((row) => isGuest(row) && row.template && canOnGuest(can, row, 'VM.Clone'));
  if (!hasTemplate && !hasStorage) return false;
  const used = new Set(rows.map(({ vmid }) => `/vms/${vmid}`));
  return can('/vms/*', 'VM.Allocate') || paths.some((path) => !used.has(path));
}
