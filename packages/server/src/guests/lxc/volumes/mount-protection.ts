/**
 * ext4's multiple-mount protection (MMP), which keeps two nodes from writing to a volume on shared storage. A mounted
 * file system keeps changing a sequence number. If the number was not reset by an unmount, the next read-write mount
 * watches it, and fails if it changes. Read-only mounts ignore it. The format is described in the kernel's
 * Documentation/filesystems/ext4/mmp.rst.
 */
import { readdirSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { hostname } from 'node:os';
import { basename } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../../../host/process/exec.ts';
import { commandLine } from '../../../host/process/procfs.ts';
import { isShared } from '../../../storage/core/config/storage-config.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';

/** The longest interval that has the shortest wait: 22 s, instead of 42 s with the default. */
export const updateIntervalOption = 'mmp_update_interval=2';

const incompatibleFeatures = { needsRecovery: 0x4, mmp: 0x100 };
const sequences = { clean: 0xff4d4d50, checking: 0xe24d4d50 };

export interface MountProtection {
  /** `mounted` and `checking` also remain after a crash, and in a snapshot. */
  readonly state: 'clean' | 'mounted' | 'checking';
  /** The host that has used the file system last. */
  readonly host: string;
  /** Time that a mount waits after a crash. It is longer if the storage was stalling just before. */
  readonly delaySeconds: number;
}

export const isOnSharedStorage = ({ storage }: Pick<GuestServices, 'storage'>, volid: string): boolean =>
  isShared(storage.config(parseVolumeId(volid).storage));

async function readKib(path: string, position: number): Promise<Buffer> {
  const file = await open(path, 'r');
  try {
    const bytes = Buffer.alloc(1024);
    if (!(await file.stat()).isDirectory()) await file.read(bytes, 0, bytes.length, position);
    return bytes;
  } finally {
    await file.close();
  }
}

/** Returns undefined for a subvolume, or for a file system other than ext2/3/4. */
async function readSuperblock(path: string) {
  const bytes = await readKib(path, 1024);
  if (bytes.readUInt16LE(0x38) !== 0xef53) return undefined;
  const features = bytes.readUInt32LE(0x60);
  return {
    isProtected: (features & incompatibleFeatures.mmp) !== 0,
    needsRecovery: (features & incompatibleFeatures.needsRecovery) !== 0,
    updateSeconds: bytes.readUInt16LE(0x166),
    mmpPosition: Number(bytes.readBigUInt64LE(0x168)) * 1024 * 2 ** bytes.readUInt32LE(0x18),
  };
}

/** Returns undefined if the volume has no protection. */
export async function readMountProtection(path: string): Promise<MountProtection | undefined> {
  const superblock = await readSuperblock(path);
  if (!superblock?.isProtected || !Number.isSafeInteger(superblock.mmpPosition)) return undefined;
  const block = await readKib(path, superblock.mmpPosition);
  const sequence = block.readUInt32LE(4);
  const checkSeconds = Math.max(2 * superblock.updateSeconds, 5);
  return {
    state: sequence === sequences.clean ? 'clean' : sequence === sequences.checking ? 'checking' : 'mounted',
    host: block.toString('latin1', 0x10, 0x50).split('\0')[0] ?? '',
    delaySeconds: 2 * Math.min(2 * checkSeconds + 1, checkSeconds + 60),
  };
}

const markClean = (path: string) => run('tune2fs', ['-f', '-E', 'clear_mmp', path]);

/** Spares a volume that was just cloned or rolled back the wait for a mount that only its snapshot had. */
export async function clearInheritedMount(services: GuestServices, volid: string): Promise<void> {
  if (!isOnSharedStorage(services, volid)) return;
  try {
    const path = await services.storage.path(volid);
    if ((await readMountProtection(path))?.state === 'mounted') await markClean(path);
  } catch (error) {
    services.log.warn({ volid, error }, 'the next mount will wait for multiple-mount protection');
  }
}

/**
 * Adds or removes the protection of a new copy that nothing uses yet. A file system that is damaged, full or has a
 * journal to replay keeps its setting, because it must remain possible to copy it.
 */
export async function setProtectionOfCopy(path: string, isWanted: boolean): Promise<void> {
  const superblock = await readSuperblock(path);
  if (!superblock || superblock.needsRecovery) return;
  const tune = (...args: string[]) => run('tune2fs', [...args, path], { okCodes: [0, 1] });
  if (superblock.isProtected) await tune('-f', '-E', 'clear_mmp');
  if (isWanted && !superblock.isProtected) await tune('-O', 'mmp', '-E', updateIntervalOption);
  if (!isWanted && superblock.isProtected) await tune('-f', '-O', '^mmp');
}

/**
 * A killed e2fsck or resize2fs leaves a mark that never expires. Removes it if the program ran on this host and has
 * ended, and throws if it may still be running.
 */
export async function clearInterruptedCheck(path: string): Promise<void> {
  const protection = await readMountProtection(path);
  if (protection?.state !== 'checking') return;
  if (protection.host !== hostname() || isToolRunning())
    throw new RyokanError(
      'state',
      msg`[lxc.volumeBeingChecked] host '${protection.host}' is checking or resizing this file system. Wait until it has finished. If it was interrupted, run: tune2fs -f -E clear_mmp ${path}`,
    );
  await markClean(path);
}

/** Ignores the arguments, because a volume can have several paths. */
const isToolRunning = (): boolean =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .some((pid) =>
      /^(?:e2fsck|fsck\.ext\d|resize2fs|tune2fs|debugfs)$/.test(basename(commandLine(Number(pid))[0] ?? '')),
    );

/** Call before e2fsck or resize2fs opens an unmounted volume. They wait even after a clean unmount. */
export async function prepareOfflineTool(path: string, context: Pick<ChangeContext, 'log'>): Promise<void> {
  await clearInterruptedCheck(path);
  if (await readMountProtection(path))
    context.log(msg`[lxc.verifyingUnused] waiting to verify that no other node has mounted the volume`);
}
