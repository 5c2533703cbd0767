/**
 * Copies the volumes of a container. A new volume is filled by tar, which is fastest. An existing one is updated
 * by rsync, which needs no record of how far the copy got, or of what a rehearsal or a power failure has changed.
 */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { digestArchive, digestTree } from '../../../backup/container/tree-digest.ts';
import { parseSize } from '../../../guests/core/config/disk-size.ts';
import { assertNoOtherUser, volumeExists } from '../../../guests/core/owned-volumes.ts';
import { idRanges } from '../../../guests/lxc/ids.ts';
import { unpackTemplate } from '../../../guests/lxc/template/unpack.ts';
import { flushVolumes, withVolume } from '../../../guests/lxc/volumes/task-mount.ts';
import { formatVolume, parseVolume } from '../../../guests/lxc/volumes/volume-value.ts';
import { prepareVolume } from '../../../guests/lxc/volumes/volumes.ts';
import { mustWaitFor } from '../../../storage/copy/waiting-for-space.ts';
import { discardDisks, requireClaim, writeClaim } from '../claim.ts';
import type { FileReader, SourceView, SourceVolume } from '../source.ts';
import type { MappedVolume } from '../translate.ts';
import { changedFiles, type FileListener, type FileStamps, stampEqualFiles } from './file-stamps.ts';
import { type Pass, rejectCopy } from './resumable-copy.ts';
import { filesTooLarge, filesUnusable, type UpdateOptions, updateFiles } from './update-files.ts';
import type { Destination } from './volumes.ts';

/** A new volume, with its config value. */
type Copy = MappedVolume & { readonly text: string };

const volidOf = ({ key, text }: Copy): string => parseVolume(key, text).volume;

const ownerOf = ({ services, vmid, guest }: Destination) => ({
  services,
  vmid,
  ids: idRanges({ unprivileged: guest.config.unprivileged === '1' }),
});

/** Below this, a write to the storage has probably failed. */
const minFreeBytes = 16 * 1024 ** 2;

async function mounted<T>(
  destination: Destination,
  { key, text, storage }: Copy,
  work: (root: string) => Promise<T>,
): Promise<T> {
  const { services, task } = destination;
  try {
    return await withVolume(ownerOf(destination), { key, value: parseVolume(key, text) }, task, work);
  } catch (cause) {
    task.signal.throwIfAborted();
    // The file system in an image reports a full storage as an I/O error, or becomes read-only.
    const status = await services.storage
      .driver(storage)
      .then((driver) => driver.status())
      .catch(() => undefined);
    if (!status?.active || status.total === 0 || status.available >= minFreeBytes) throw cause;
    throw new RyokanError(
      'no-space',
      msg`[assistant.storageFull] ${key}: the storage '${storage}' is full. Free up space, and resume the import`,
      { cause },
    );
  }
}

function filesOf(view: SourceView, { key }: MappedVolume): FileReader {
  if (!view.openFiles) throw new Error('the source lists a container, but cannot read files');
  return view.openFiles(key);
}

async function allocateFiles(destination: Destination, volume: MappedVolume): Promise<Copy> {
  const { guest, task } = destination;
  const { key } = volume;
  return { ...volume, text: await prepareVolume(ownerOf(destination), key, guest.config[key] ?? '', task) };
}

/** One pass over the volumes of a container. Returns their config values. */
export async function copyContainer(pass: Pass): Promise<Record<string, string>> {
  const { job, destination, view } = pass;
  const { guest } = destination;
  const kept = new Map<string, Copy>();
  for (const volume of guest.volumes) {
    const copy = await findCopy(pass, volume);
    if (copy) kept.set(volume.key, copy);
  }
  await discardDisks(job, (key) => !kept.has(key));

  const copies: Copy[] = [];
  for (const volume of guest.volumes) {
    const { key } = volume;
    const copy = kept.get(key) ?? (await allocateFiles(destination, volume));
    copies.push(copy);
    if (kept.has(key)) {
      job.task.log(msg`[assistant.resumingFiles] ${key}: copying the remaining files`);
      const equal = equalFiles(pass, copy);
      const onFile: FileListener = (path, outcome) => outcome === 'transferred' && equal?.delete(path);
      await sync(pass, copy, { mode: 'update', onFile });
      continue;
    }
    pass.verified.delete(volidOf(copy));
    await writeClaim(job, { ...requireClaim(job), [key]: copy.text });
    job.task.keep();
    const version = JSON.stringify([guest.config[key], guest.config.unprivileged]);
    await job.save({ disks: { ...job.entry.disks, [key]: { version, offset: 0, crc: 0 } } });
    const isIntact = await fillFiles(destination, copy, view, job.progressOf(guest, volume));
    if (!isIntact && !view.isChanging) await rejectCopy(job, key);
  }

  if (!view.isChanging) {
    await job.enter('verify');
    for (const copy of kept.values()) await verifyFiles(pass, copy);
  } else if (job.entry.action === 'cutover' && !job.targets.checksum)
    for (const copy of copies) await verifyWhileRunning(pass, copy);
  return Object.fromEntries(copies.map(({ key, text }) => [key, text]));
}

function equalFiles({ verified }: Pass, copy: Copy): FileStamps | undefined {
  const files = verified.get(volidOf(copy));
  return files instanceof Map ? files : undefined;
}

/** Reads all files on both sides before the shutdown, so that the last pass has to read only those that change. */
async function verifyWhileRunning(pass: Pass, copy: Copy): Promise<void> {
  pass.job.task.log(msg`[assistant.comparing] ${copy.key}: comparing the copy with the source`);
  const compare = (onFile: FileListener) => sync(pass, copy, { mode: 'compare', onFile });
  pass.verified.set(volidOf(copy), await stampEqualFiles(filesOf(pass.view, copy), compare));
}

/** Compares the content of every file that is not known to be equal. */
async function verifyFiles(pass: Pass, copy: Copy): Promise<void> {
  const { job, view } = pass;
  const compare = async (list?: string) => {
    const differs = () => sync(pass, copy, { mode: 'compare', list });
    // The first run repairs files whose size and time did not reveal a change. A difference after that has another cause.
    if ((await differs()) && (await differs())) await rejectCopy(job, copy.key);
  };
  const equal = equalFiles(pass, copy);
  if (!equal?.size) {
    job.task.log(msg`[assistant.verifying] ${copy.key}: verifying the copy`);
    return compare();
  }
  job.task.log(msg`[assistant.verifyingChanges] ${copy.key}: verifying the files that have changed`);
  const folder = await mkdtemp(join(job.services.paths.run, 'import-'));
  try {
    const list = join(folder, 'changed');
    await writeFile(list, changedFiles(filesOf(view, copy), equal));
    await compare(list);
  } finally {
    await rm(folder, { recursive: true });
  }
}

/** `bytes` is the size of an existing copy, or 0 if it has no limit. */
export const fitsInto = ({ minSize, size, used = 0 }: SourceVolume, bytes: number): boolean =>
  (minSize ?? (size || used)) <= (bytes || Infinity);

/** Returns the earlier copy of a volume with today's options, if its storage, owners and size still fit. */
async function findCopy({ job, destination }: Pass, volume: MappedVolume): Promise<Copy | undefined> {
  const { key } = volume;
  const { config } = destination.guest;
  const [saved, text] = [job.entry.disks[key], requireClaim(job)[key]];
  if (!saved || !text) return undefined;
  const [present, wanted] = [parseVolume(key, text), parseVolume(key, config[key] ?? '')];
  if (!(await volumeExists(job.services, present.volume))) return undefined;
  assertNoOtherUser(job.services, job.entry.vmid, present.volume);
  const [, unprivileged] = JSON.parse(saved.version) as unknown[];
  const fits =
    parseVolumeId(present.volume).storage === volume.storage &&
    (unprivileged ?? undefined) === config.unprivileged &&
    present.idmap === wanted.idmap &&
    fitsInto(volume, parseSize(present.size ?? '') ?? 0);
  return fits
    ? { ...volume, text: formatVolume(key, { ...wanted, volume: present.volume, size: present.size }) }
    : undefined;
}

/** Returns true if the content of a file had to be transferred. */
async function sync(
  { job, destination, view }: Pass,
  copy: Copy,
  options: Pick<UpdateOptions, 'mode' | 'list' | 'onFile'>,
): Promise<boolean> {
  let hasTransferred = false;
  await mounted(destination, copy, async (root) => {
    await updateFiles({ root, ids: ownerOf(destination).ids }, filesOf(view, copy), {
      key: copy.key,
      ...options,
      isChanging: view.isChanging === true,
      signal: job.task.signal,
      mustWait: mustWaitFor(job.services.storage, [copy.storage]),
      onProgress: job.progressOf(destination.guest, copy),
      onTransfer() {
        if (!hasTransferred && options.mode === 'update') job.save({ attempts: 0 }).catch(() => {});
        hasTransferred = true;
      },
    });
    await flushVolumes(root);
  });
  return hasTransferred;
}

async function* copiedTo(
  write: (bytes: Buffer) => Promise<void>,
  content: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer> {
  for await (const bytes of content) {
    await write(bytes);
    yield bytes;
  }
}

/** Fills an empty volume. Returns true if it reads back as it was received. */
async function fillFiles(
  destination: Destination,
  copy: Copy,
  view: SourceView,
  onProgress: (bytes: number) => void,
): Promise<boolean> {
  const { services, task } = destination;
  const { key, storage } = copy;
  const { ids } = ownerOf(destination);
  let position = 0;
  const options = {
    keepsDev: key !== 'rootfs',
    onBytes(count: number) {
      position += count;
      onProgress(position);
    },
  };
  const received = await mounted(destination, copy, async (root) => {
    const digest = await digestArchive(options, (write) =>
      unpackTemplate({
        archive: key,
        content: copiedTo(write, filesOf(view, copy).archive()),
        isBackup: true,
        keepsDev: options.keepsDev,
        root,
        ids,
        scratch: services.paths.run,
        signal: task.signal,
        mustWait: mustWaitFor(services.storage, [storage]),
        log: task.log,
        onIgnoredError: task.warn,
      }),
    ).catch((cause: unknown) => {
      throw unpackFailure(key, cause);
    });
    await flushVolumes(root);
    return digest;
  });
  task.log(msg`[assistant.verifying] ${key}: verifying the copy`);
  position = 0;
  // The second mount keeps the file system of an image from serving the files from its cache.
  return (
    received === (await mounted(destination, copy, (root) => digestTree({ root, ids }, options, task.signal)))
  );
}

/** Replaces the advice that applies only to the restore of a backup. */
function unpackFailure(key: string, cause: unknown): unknown {
  if (!(cause instanceof RyokanError)) return cause;
  if (cause.code === 'no-space') return filesTooLarge(key, cause);
  if (cause.text?.id !== 'backup.notUnpackable') return cause;
  return filesUnusable(key, cause.text.values[1] ?? '', cause);
}
