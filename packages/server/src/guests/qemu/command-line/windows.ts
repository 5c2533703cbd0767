/** Derives the Windows version from `ostype`. */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';

export const isWindows = (config: QemuConfig): boolean => windowsVersion(config) > 0;

/**
 * Returns 5 for Windows 2000, XP and Server 2003, 6 for Vista and Server 2008, and the number in `winN` for
 * later versions. Returns 0 for other systems.
 */
export function windowsVersion({ ostype }: QemuConfig): number {
  if (ostype === 'w2k' || ostype === 'wxp' || ostype === 'w2k3') return 5;
  if (ostype === 'w2k8' || ostype === 'wvista') return 6;
  return Number(/^win(\d+)$/.exec(ostype ?? '')?.[1] ?? 0);
}
