/** What `ostype` says about Windows. */
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';

export const isWindows = (config: QemuConfig): boolean => windowsVersion(config) > 0;

/** 5 for 2000, XP and Server 2003, 6 for Vista and Server 2008, then the number in its name; 0 for everything else. */
export function windowsVersion({ ostype }: QemuConfig): number {
  if (ostype === 'w2k' || ostype === 'wxp' || ostype === 'w2k3') return 5;
  if (ostype === 'w2k8' || ostype === 'wvista') return 6;
  return Number(/^win(\d+)$/.exec(ostype ?? '')?.[1] ?? 0);
}
