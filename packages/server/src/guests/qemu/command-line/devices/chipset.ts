/** Machine types: which chipset, and whether this QEMU has the version. */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { msg } from '@ryokan/api/text.ts';
import { configuredMachine } from '../machine-version.ts';

export type Chipset = 'i440fx' | 'q35';

/** A machine type as QEMU names it: without the `+pveN` and `.pxe` that configurations of Proxmox VE may carry. */
export function qemuType(type: string): string {
  const plain = type.replace(/\.pxe$/, '').replace(/\+pve\d+$/, '');
  return plain.replace(/^pc-(?=\d)/, 'pc-i440fx-');
}

export function chipsetOf(config: QemuConfig): Chipset {
  const type = configuredMachine(config).type ?? 'pc';
  if (type.startsWith('virt')) {
    throw new RyokanError(
      'unsupported',
      msg('qemu.armMachine')`machine: 'virt' is for ARM guests; this node runs x86 guests (pc or q35)`,
      {
        context: { key: 'machine' },
      },
    );
  }
  return type === 'q35' || type.startsWith('pc-q35') ? 'q35' : 'i440fx';
}

/** Refuses a machine version that the installed QEMU does not have yet. */
export function checkMachineVersion(type: string, installed: readonly [number, number]): void {
  const match = /-(\d+)\.(\d+)/.exec(type);
  if (!match) return;
  const [major, minor] = [Number(match[1]), Number(match[2])];
  const present = installed.join('.');
  if (major < installed[0] || (major === installed[0] && minor <= installed[1])) return;
  throw new RyokanError(
    'unsupported',
    msg(
      'qemu.newerMachine',
    )`machine: '${type}' requires QEMU ${major}.${minor}, but this node has ${present}; update QEMU or set machine to '${type.replace(/-[\d.]+$/, '')}-${present}'`,
    { context: { key: 'machine' } },
  );
}
