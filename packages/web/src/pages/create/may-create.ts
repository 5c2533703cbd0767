import { useResources } from '../../api/hooks.ts';
import { useCan, usePathsWith, usePermissionTable } from '../../api/privileges.ts';
import { hasAreaPrivilege } from '../../api/session.ts';

/** A new guest needs `VM.Allocate` on a pool or on an unused VMID. On an existing guest, it only allows removal. */
export function useMayCreateGuest(): boolean {
  const can = useCan();
  const { rows } = useResources();
  const paths = usePathsWith('VM.Allocate').filter((path) => /^\/(?:vms\/|pool)/.test(path));
  if (!usePermissionTable()) return hasAreaPrivilege('vms', 'VM.Allocate');
  const used = new Set(rows.map(({ vmid }) => `/vms/${vmid}`));
  return can('/vms/*', 'VM.Allocate') || paths.some((path) => !used.has(path));
}
