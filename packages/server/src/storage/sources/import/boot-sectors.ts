/** Infers from a disk's partition table which firmware and devices it needs. See the UEFI specification, chapter 5. */

export interface BootNeeds {
  /** True if the disk boots only with UEFI. A disk that boots both ways needs no EFI disk. */
  readonly efi: boolean;
  readonly windows: boolean;
}

/** Covers the MBR, the GPT header and its 128 entries. */
export const bootSectorBytes = 34 * 512;

/** Partition type GUIDs in on-disk byte order. */
const efiSystem = '28732ac11ff8d211ba4b00a0c93ec93b';
const microsoftReserved = '16e3c9e35c0bb84d817df92df00215ae';
const microsoftData = 'a2a0d0ebe5b9334487c068b6b72699c7';
const biosBoot = Buffer.from('Hah!IdontNeedEFI').toString('hex');

const mbrTypes = { ntfs: 0x07, efiSystem: 0xef };

/** `start` holds the first `bootSectorBytes` of the disk. It is untrusted, so only fixed offsets are read. */
export function bootNeedsOf(start: Buffer): BootNeeds {
  if (start.length < bootSectorBytes || start.readUInt16LE(510) !== 0xaa55)
    return { efi: false, windows: false };
  const hasBootCode = start.subarray(0, 440).some((byte) => byte !== 0);
  if (start.toString('latin1', 512, 520) !== 'EFI PART') {
    const entries = [446, 462, 478, 494].map((at) => ({ isActive: start[at] === 0x80, type: start[at + 4] }));
    return {
      efi: !hasBootCode && entries.some(({ type }) => type === mbrTypes.efiSystem),
      windows: entries.some(({ isActive, type }) => isActive && type === mbrTypes.ntfs),
    };
  }
  const types = Array.from({ length: 128 }, (_, index) =>
    start.toString('hex', 1024 + index * 128, 1040 + index * 128),
  );
  // Older Linux tools also used the type for Microsoft data, so that type alone does not indicate Windows.
  const windows =
    types.includes(microsoftReserved) ||
    (types.includes(microsoftData) && start.includes('Invalid partition table'));
  // Windows writes boot code to a GPT disk too, although it cannot boot from one without UEFI.
  const bootsWithBios = hasBootCode && (!windows || types.includes(biosBoot));
  return { efi: types.includes(efiSystem) && !bootsWithBios, windows };
}
