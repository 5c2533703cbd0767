/** Resets the identity of the Linux systems on a disk of a VM. */
import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { partsOf } from '../../backup/core/files/partitions.ts';
import { hasPendingJournal } from '../../backup/core/files/pending-journal.ts';
import { withServedFile } from '../../backup/core/files/served-file.ts';
import type { ImageSource } from '../../storage/driver.ts';
import { type ServeOptions, withImage } from '../../storage/images/image-server.ts';
import type { NbdClient } from '../../storage/nbd/client.ts';
import type { ServedDisk } from '../../storage/nbd/server.ts';
import { systemChanges, varChanges } from './changes.ts';
import { ExtFiles } from './ext-files.ts';

/** Partitions without a system, such as swap space, have no outcome. */
export type Outcome =
  | { readonly place: string; readonly state: 'reset' }
  | { readonly place: string; readonly state: 'unsupported' | 'failed'; readonly reason: AnyText };

/** The format, and the offset and bytes of its magic number. */
const signatures = [
  ['XFS', 0, 'XFSB'],
  ['LUKS', 0, 'LUKS\xba\xbe'],
  ['NTFS', 3, 'NTFS    '],
  ['BitLocker', 3, '-FVE-FS-'],
  ['ext', 0x438, '\x53\xef'],
  ['btrfs', 0x1_00_40, '_BHRfS_M'],
] as const;

async function formatOf(disk: ServedDisk): Promise<string | undefined> {
  const start = await disk.read(0, Math.min(disk.size, 0x1_10_00));
  return signatures.find(([, at, magic]) => start.toString('latin1', at, at + magic.length) === magic)?.[0];
}

const served = (client: NbdClient): ServedDisk => ({
  size: client.size,
  async read(offset, length) {
    const data = Buffer.alloc(length);
    await client.read(offset, data);
    return data;
  },
  extents: (_offset, length) => [{ length, zero: false }],
  write: (offset, data) => client.write(offset, data),
  writeZeroes: (offset, length) => client.writeZeroes(offset, length),
});

/** No guest may be using the image. */
export function resetDiskIdentity(image: ImageSource, options: ServeOptions): Promise<Outcome[]> {
  return withImage(image, { ...options, writable: true }, async (client) => {
    const outcomes: Outcome[] = [];
    for (const { name, disk } of await partsOf(served(client))) {
      const place = name === 'disk' ? options.name : `${options.name}/${name}`;
      const format = disk && (await formatOf(disk));
      if (disk && format === 'ext') outcomes.push(...(await resetExt(place, disk, options)));
      else if (format || !disk) {
        const reason = format
          ? msg('launch.formatUnsupported')`only ext2, ext3 and ext4 can be changed, and this is ${format}`
          : msg('launch.partUnreadable')`it is a thin or mirrored volume, or is not entirely on this disk`;
        outcomes.push({ place, state: 'unsupported', reason });
      }
    }
    return outcomes;
  });
}

function resetExt(place: string, disk: ServedDisk, { run, signal }: ServeOptions): Promise<Outcome[]> {
  return withServedFile(run, disk, signal, async (path): Promise<Outcome[]> => {
    const files = new ExtFiles(path, signal);
    if (await hasPendingJournal(disk)) await files.replayJournal();
    const changes = await systemChanges(files);
    await files.apply(changes ?? (await varChanges(files)));
    return changes ? [{ place, state: 'reset' }] : [];
  }).catch((error: unknown) => {
    signal.throwIfAborted();
    return [{ place, state: 'failed', reason: textOf(error) }];
  });
}
