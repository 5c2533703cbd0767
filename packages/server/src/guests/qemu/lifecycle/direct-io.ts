/** Detects raw files that QEMU cannot open for writing with direct I/O. */
import { constants, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { open, stat, statfs } from 'node:fs/promises';
import type { ResolvedVolume } from '../command-line/host-input.ts';

const fallbackAlignment = 4096;
const nfsMagic = 0x6969;

/**
 * Returns true if QEMU would refuse the file with "Image size is not a multiple of request alignment". QEMU probes the
 * alignment with direct reads at offset 0 (`raw_probe_alignment`). If a read of one byte succeeds, as it does in a hole,
 * QEMU assumes 4096 bytes, except on NFS. This function repeats the probe and never writes, because another QEMU may
 * have the file open.
 */
export async function isMisalignedForDirectIo({ source, format }: ResolvedVolume): Promise<boolean> {
  if (source.driver !== 'file' || format !== 'raw') return false;
  const path = String(source.filename);
  try {
    if ((await stat(path)).size % fallbackAlignment === 0 || (await statfs(path)).type === nfsMagic)
      return false;
    const file = await open(path, constants.O_RDONLY | constants.O_DIRECT);
    await file.read(Buffer.alloc(1), 0, 1, 0).finally(() => file.close());
    return true;
  } catch {
    // EINVAL means that QEMU can detect the alignment. QEMU reports any other error when it opens the file.
    return false;
  }
}

/**
 * Returns true if the process has a file open for writing without direct I/O whose path ends with `/${name}`. Only reads
 * /proc, so it does not block on an unreachable storage.
 */
export function writesThroughPageCache(pid: number, name: string): boolean {
  const folder = `/proc/${pid}`;
  return (unlessGone(() => readdirSync(`${folder}/fd`)) ?? []).some((fd) =>
    unlessGone(() => {
      if (!readlinkSync(`${folder}/fd/${fd}`).endsWith(`/${name}`)) return false;
      const [, octal = '0'] = /^flags:\s*(\d+)/m.exec(readFileSync(`${folder}/fdinfo/${fd}`, 'utf8')) ?? [];
      const flags = Number.parseInt(octal, 8);
      return (flags & (constants.O_WRONLY | constants.O_RDWR)) !== 0 && (flags & constants.O_DIRECT) === 0;
    }),
  );
}

/** Returns undefined if the process has exited or closed the file in the meantime. */
function unlessGone<Result>(read: () => Result): Result | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}
