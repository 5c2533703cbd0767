/** Keeps the values by which the software in a VMware VM recognizes its machine. */
import type { Dictionary } from '../../storage/sources/vmware/dictionary.ts';
import { isTrue } from './vmx-drives.ts';

/** Returns the options `smbios1` and `vmgenid`, as far as the VMX file has their values. */
export function identityOf(vmx: Dictionary, efi: boolean, ostype: string): Record<string, string> {
  const config: Record<string, string> = {};
  const digits = vmx.get('uuid.bios')?.replace(/[ -]/g, '').toLowerCase() ?? '';
  if (/^[0-9a-f]{32}$/.test(digits))
    config.smbios1 = `uuid=${guestUuid(digits, vmx, efi, ostype)},serial=${btoa(serialNumber(digits))},base64=1`;
  const vmgenid = generationId(vmx);
  return vmgenid ? { ...config, vmgenid } : config;
}

/**
 * Returns the UUID that the guest sees, to which licenses and cloud-init's instance ID can be tied. VMware copies the
 * bytes of `uuid.bios` into the SMBIOS table. Windows always reads the first three fields as little-endian, and other
 * guests do so if the table has version 2.7 instead of 2.4 (VMware KB 53609).
 */
function guestUuid(digits: string, vmx: Dictionary, efi: boolean, ostype: string): string {
  const isNewHardware = Number(vmx.get('virtualhw.version')) >= 12;
  const hasNewTable = efi || isTrue(vmx.get('acpi.smbiosversion2.7') ?? String(isNewHardware));
  return digits.replace(
    /^(..)(..)(..)(..)(..)(..)(..)(..)(.{4})/,
    hasNewTable || ostype.startsWith('w') ? '$4$3$2$1-$6$5-$8$7-$9-' : '$1$2$3$4-$5$6-$7$8-$9-',
  );
}

/** The manufacturer is not kept, because the guest would then start VMware's tools. */
function serialNumber(digits: string): string {
  const halves = [digits.slice(0, 16), digits.slice(16)].map((half) => half.replace(/..(?!$)/g, '$& '));
  return `VMware-${halves.join('-')}`;
}

/**
 * A domain controller takes another ID for a rollback. The guest reads two little-endian 64-bit numbers, and QEMU
 * stores the first three fields of a GUID as little-endian.
 */
function generationId(vmx: Dictionary): string | undefined {
  const bytes = Buffer.alloc(16);
  for (const [index, key] of ['vm.genid', 'vm.genidx'].entries()) {
    const text = vmx.get(key) ?? '';
    if (!/^-?\d{1,20}$/.test(text)) return undefined;
    bytes.writeBigUInt64LE(BigInt.asUintN(64, BigInt(text)), index * 8);
  }
  return bytes.toString('hex').replace(/^(..)(..)(..)(..)(..)(..)(..)(..)(.{4})/, '$4$3$2$1-$6$5-$8$7-$9-');
}
