/**
 * Keeps each downloaded build of a cloud image as an ordinary template. A newer build becomes another template, so
 * it cannot change the linked clones of an older one.
 */

import { createHash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { trashBytesIn } from '../../backup/core/space/shared-file-system.ts';
import { datacenterOption } from '../../config-store/documents/datacenter-options.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, salvageGuest } from '../../guests/core/guest-store.ts';
import { VmidAssigner } from '../../guests/core/next-vmid.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import { builtInDisk } from '../builders/provide.ts';
import type { LaunchTask } from '../steps.ts';
import { type CloudImage, isBuiltIn } from './catalog.ts';
import { ImageFetcher } from './fetch.ts';

interface CachedImage {
  readonly recipe: string;
  readonly digest: string;
  readonly storage: string;
  readonly vmid: number;
  readonly fingerprint: string;
  /** Time of the download in seconds since the epoch. */
  readonly ctime: number;
  /** True if the node has built the image from Debian's packages. It then has the guest agent. */
  readonly built?: boolean;
}

/** The newest entry comes first. Losing the file costs only a download. */
const records = defineStateFile<CachedImage[], GuestServices>({
  path: ({ paths }) => join(paths.root, 'cached-images.json'),
  schema: Type.Array(Type.Object({ vmid: Type.Integer(), fingerprint: Type.String() })),
  onDamage: 'reset',
});

/** Templates are numbered from here by convention, which leaves 100 for the first guest. */
const firstTemplateVmid = 9000;

const hashOf = (value: unknown): string => createHash('sha256').update(JSON.stringify(value)).digest('hex');

/** Identifies the settings of an entry that determine the template. */
const recipeOf = ({ id, url, file, checksum, bios, signature, ...image }: CloudImage): string =>
  hashOf([id, url, file, checksum, bios, signature, image['signing-key']]);

/**
 * Every user may clone a cached image. A template that was edited, or another guest with its VMID, may hold private
 * data, so it must get another fingerprint.
 */
function fingerprintOf({ store, settings }: GuestServices, vmid: number): string | undefined {
  const owner = guestOwner(store, vmid);
  if (owner?.type !== 'qemu' || owner.node !== settings.node) return undefined;
  const { properties } = salvageGuest(store, 'qemu', owner.node, vmid).file;
  return hashOf(
    Object.entries(properties)
      .filter(([key]) => !['lock', 'name', 'meta'].includes(key))
      .sort(),
  );
}

export const allCachedImages = (services: GuestServices): CachedImage[] =>
  (records.read(services) ?? []).filter(
    ({ vmid, fingerprint }) => fingerprintOf(services, vmid) === fingerprint,
  );

export const cachedBuilds = (services: GuestServices, image: CloudImage): CachedImage[] =>
  allCachedImages(services).filter(({ recipe }) => recipe === recipeOf(image));

/** Runs a download that concurrent launches share. They wait for as long as it takes. */
export function withDownloadLock<T>(
  { locks }: GuestServices,
  name: string,
  task: LaunchTask,
  work: () => Promise<T>,
): Promise<T> {
  const lock = `image-${name}`;
  if (locks.holder(lock))
    task.log(msg`[launch.waitingForDownload] waiting for another task that downloads ${name}`);
  return locks.with(lock, work, { timeout: 7 * 86_400_000, signal: task.signal, isRunLock: true });
}

/** Returns the VMID of the template. No server is contacted if the image is cached, unless `refresh` is set. */
export async function ensureImageTemplate(
  services: GuestServices,
  image: CloudImage,
  { storage, refresh }: { readonly storage: string; readonly refresh: boolean },
  task: LaunchTask,
): Promise<number> {
  const onStorage = () => cachedBuilds(services, image).filter((cached) => cached.storage === storage);
  // A node that has built the image may be unable to download it, so the guests are copied from the other storage.
  const builtElsewhere = () => cachedBuilds(services, image).find(({ built }) => built && !isBuiltIn(image));
  const usable = () => (refresh ? undefined : (onStorage()[0] ?? builtElsewhere())?.vmid);
  const fetchCurrent = async () => {
    if (isBuiltIn(image)) {
      const disk = await builtInDisk(services, image.id, refresh, task);
      return cacheImage(services, image, { ...disk, storage, built: true }, task);
    }
    const fetcher = new ImageFetcher(
      services,
      image,
      task,
      await trashBytesIn(services, services.paths.root),
    );
    const build = await fetcher.currentBuild();
    const { digest } = build;
    const known = onStorage().find((cached) => cached.digest === digest);
    if (known) return remember(services, known);
    const path = await fetcher.fetch(build);
    const vmid = await cacheImage(services, image, { storage, path, digest }, task);
    await rm(path, { force: true });
    return vmid;
  };
  return usable() ?? withDownloadLock(services, image.id, task, async () => usable() ?? fetchCurrent());
}

type ImageFile = Pick<CachedImage, 'storage' | 'digest' | 'built'> & { readonly path: string };

/** Creates a template from the file, and makes it the current build of the image. Returns its VMID. */
export async function cacheImage(
  services: GuestServices,
  image: CloudImage,
  file: ImageFile,
  task: LaunchTask,
): Promise<number> {
  const { path: _path, ...build } = file;
  const vmid = await createTemplate(services, image, file, task);
  const fingerprint = fingerprintOf(services, vmid) ?? '';
  const ctime = Math.floor(Date.now() / 1000);
  return remember(services, { ...build, recipe: recipeOf(image), vmid, fingerprint, ctime });
}

async function remember(services: GuestServices, cached: CachedImage): Promise<number> {
  await services.locks.with('cached-images', () =>
    records.write(services, [
      cached,
      ...allCachedImages(services).filter(({ vmid }) => vmid !== cached.vmid),
    ]),
  );
  return cached.vmid;
}

/** Returns the hardware of a VM whose disk is imported from `source`, a path or volume ID. */
export const cloudVmConfig = (storage: string, source: string, bios: CloudImage['bios']) => ({
  ostype: 'l26',
  scsihw: 'virtio-scsi-single',
  scsi0: `${storage}:0,import-from=${source},discard=on`,
  // Cloud kernels may lack the drivers for IDE and SATA.
  scsi1: `${storage}:cloudinit`,
  // Some images hang without a serial port.
  serial0: 'socket',
  boot: 'order=scsi0',
  ...(bios === 'ovmf' ? { bios: 'ovmf', efidisk0: `${storage}:1,efitype=4m,pre-enrolled-keys=0` } : {}),
});

function createTemplate(
  services: GuestServices,
  image: CloudImage,
  { storage, path, digest, built }: ImageFile,
  task: LaunchTask,
): Promise<number> {
  const config = {
    template: true,
    name: `${image.id.replaceAll('.', '-')}-${new Date().toISOString().slice(0, 10).replaceAll('-', '')}`,
    description: `${image.file} (${digest.slice(0, 16)})`,
    memory: '256',
    ...cloudVmConfig(storage, path, image.bios),
    ...(built ? { agent: '1' } : {}),
  };
  const hasOwnRange = datacenterOption(services.store, 'next-id') !== undefined;
  return new VmidAssigner(services).assign(
    async (vmid) => {
      await task.step(qemuCreate, { vmid, ...config }, { asRoot: true });
      task.log(msg`[launch.cached] ${image.id} is kept as template ${vmid}`);
      return vmid;
    },
    hasOwnRange ? [] : Array(firstTemplateVmid).keys(),
  );
}
