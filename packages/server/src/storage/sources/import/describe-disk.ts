/** Proposes a VM for a disk image that comes without a description of its machine. */
import { truncate } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ImportMetadata } from '@ryokan/api/import-plan.ts';
import type { Text } from '@ryokan/api/text.ts';
import { ownStagingPath, removeAbandonedStaging } from '../uploads/staging.ts';
import { type BootNeeds, bootNeedsOf, bootSectorBytes } from './boot-sectors.ts';
import { declaredSize, examineImage, type ForeignImage, missingEnd, readDiskStart } from './foreign-image.ts';
import { type PublishedFile, withPublishedImage } from './published-image.ts';

/** Unpacking a whole image can take minutes. Its header, first tables and boot sectors are within this size. */
const previewBytes = 32 * 1024 ** 2;

interface Findings {
  readonly virtual?: number | undefined;
  readonly damage?: Text;
}

/** `scratch` is a local directory for temporary files. */
export function describeDisk(
  file: PublishedFile,
  scratch: string,
  signal: AbortSignal,
): Promise<ImportMetadata> {
  const scratchPath = async () => {
    await removeAbandonedStaging(scratch);
    return ownStagingPath(scratch);
  };
  return withPublishedImage(
    file,
    { scratchPath, stopAfterBytes: previewBytes, signal },
    async (image, isPartial) => {
      const findings = isPartial ? await examineBeginning(image, signal) : await examineImage(image, signal);
      return machineFor(file, findings, bootNeedsOf(await readDiskStart(image, bootSectorBytes, signal)));
    },
  );
}

/** Examines a partly unpacked temporary file. The import itself checks the whole image. */
async function examineBeginning(image: ForeignImage, signal: AbortSignal): Promise<Findings> {
  try {
    const end = await missingEnd(image, signal);
    if (image.format === 'raw') return { virtual: end };
    // QEMU does not open a VHD or VHDX whose blocks lie beyond the end of the file.
    if (end !== undefined) await truncate(image.path, end);
    return { virtual: await declaredSize(image, signal) };
  } catch (error) {
    // Some formats keep their header at the end, so the size remains unknown.
    if (error instanceof RyokanError && !signal.aborted) return {};
    throw error;
  }
}

function machineFor(
  { name, format }: PublishedFile,
  { virtual, damage }: Findings,
  { efi, windows }: BootNeeds,
): ImportMetadata {
  // Windows has no VirtIO drivers of its own, whereas the kernels of cloud images may have no others.
  const key = windows ? 'sata0' : 'scsi0';
  const disks: ImportMetadata['disks'] = {
    [key]: {
      volid: name,
      ...(virtual === undefined ? {} : { size: virtual }),
      ...(format ? { 'import-format': format } : {}),
    },
  };
  if (efi) disks.efidisk0 = 1;
  return {
    type: 'vm',
    source: 'disk',
    'create-args': {
      memory: 2048,
      scsihw: 'virtio-scsi-single',
      boot: `order=${key}`,
      // Cloud and router images have their console on the serial port, and some do not boot without one.
      ...(windows ? { ostype: 'win10' } : { serial0: 'socket' }),
      ...(efi ? { bios: 'ovmf', machine: 'q35' } : {}),
    },
    disks,
    net: { net0: { model: windows ? 'e1000' : 'virtio' } },
    warnings: damage === undefined ? [] : [{ type: 'disk-damaged', key, value: String(damage) }],
  };
}
