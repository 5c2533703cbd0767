/** Default name for clones. */
import { checkFormat } from '@ryokan/api/schema/formats.ts';
import type { GuestDriver } from '../driver.ts';

/**
 * Returns a name such as `Copy-of-VM-web`. Falls back to the VMID if the result would not be a valid DNS
 * name.
 */
export function defaultCloneName(
  label: GuestDriver['label'],
  name: string | undefined,
  vmid: number,
): string {
  const wanted = `Copy-of-${label}-${name ?? vmid}`;
  return checkFormat('dns-name', wanted) === undefined ? wanted : `Copy-of-${label}-${vmid}`;
}
