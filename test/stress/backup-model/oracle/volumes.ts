/** Reads the volumes of guests directly from the storages. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Environment } from '../environment.ts';
import { type Content, type Guest, type GuestType, mountPaths, volumeStorages } from '../model.ts';
import { diskContent } from './disk-content.ts';
import { cachedByFile, runTool } from './tools.ts';
import { readTree } from './tree-content.ts';

/** Keeps the image $1 mounted at $2 until standard input is closed. */
const mountScript = 'mount -o loop "$1" "$2" && echo mounted && cat && umount "$2"';

type Attachment = Pick<Guest, 'type' | 'volids' | 'pid'>;

export const isSetAside = (volid: string): boolean => volid.includes('-aside-');

export class Volumes {
  constructor(private readonly paths: Pick<Environment['paths'], 'files' | 'pool' | 'scratch'>) {}

  pathOf(volid: string): string {
    const [storage, name = ''] = volid.split(':');
    if (storage === 'pool') return join(this.paths.pool, 'images', name.replace(/\.raw$/, '/disk.raw'));
    return join(this.paths.files, 'images', name);
  }

  /** Returns the IDs of the volumes on both storages, and their snapshots outside of qcow2 as `VOLID@NAME`. */
  list(): string[] {
    const namesIn = (folder: string) => (existsSync(folder) ? readdirSync(folder) : []);
    return volumeStorages.flatMap((storage) => {
      const images = join(this.paths[storage], 'images');
      return namesIn(images).flatMap((vmid) =>
        namesIn(join(images, vmid))
          .filter((name) =>
            /^(?:vm|subvol)-\d+-(?:disk|aside)-\w+(?:\.(?:raw|qcow2|subvol))?(?:@[\w-]+)?$/.test(name),
          )
          // On btrfs, a raw image is a subvolume without the extension.
          .map((name) => `${storage}:${vmid}/${name.replace(/^[^.@]+(?=@|$)/, '$&.raw')}`),
      );
    });
  }

  /** Returns the qcow2 images in which an entry of the trash has an internal snapshot. */
  holdersOf(id: string): string[] {
    return this.list().filter(
      (volid) =>
        volid.endsWith('.qcow2') && this.snapshotTable(this.pathOf(volid)).includes(`__trash_${id}__`),
    );
  }

  private readonly snapshotTable = cachedByFile((path) =>
    String(runTool('qemu-img', ['snapshot', '-U', '-l', path])),
  );

  /** Reads a volume that no running container has mounted. */
  async read(type: GuestType, volid: string): Promise<Content> {
    const path = this.pathOf(volid);
    if (type === 'qemu') return this.readDisk(path);
    return statSync(path).isDirectory() ? readTree(path) : this.readImage(path);
  }

  async readAttached(guest: Attachment, key: string): Promise<Content> {
    const volid = guest.volids[key] ?? '';
    if (guest.type === 'qemu' || guest.pid === undefined) return this.read(guest.type, volid);
    // The mount would outlive a deleted image.
    statSync(this.pathOf(volid));
    return this.withRoot(guest, key, readTree);
  }

  /** Calls `work` with the root directory of a container's volume. */
  async withRoot<T>({ volids, pid }: Attachment, key: string, work: (root: string) => T): Promise<T> {
    if (pid !== undefined) return work(`/proc/${pid}/root${mountPaths[key]}`);
    const path = this.pathOf(volids[key] ?? '');
    return statSync(path).isDirectory() ? work(path) : this.withMounted(path, work);
  }

  private readonly readDisk = cachedByFile((path) => {
    if (!path.endsWith('.qcow2')) return diskContent(readFileSync(path));
    const raw = join(this.paths.scratch, 'disk.raw');
    runTool('qemu-img', ['convert', '-U', '-f', 'qcow2', '-O', 'raw', path, raw]);
    return diskContent(readFileSync(raw));
  });

  /** Mounts a copy, because the mount may have to replay the journal. */
  private readonly readImage = cachedByFile((path) => {
    const copy = join(this.paths.scratch, 'image.raw');
    runTool('cp', ['--sparse=always', '--remove-destination', path, copy]);
    return this.withMounted(copy, readTree);
  });

  /** Uses a private mount namespace, so that no container that starts meanwhile inherits the mount. */
  private async withMounted<T>(image: string, work: (root: string) => T): Promise<T> {
    const target = join(this.paths.scratch, 'mount');
    mkdirSync(target, { recursive: true });
    const holder = spawn('unshare', ['--mount', 'sh', '-c', mountScript, 'sh', image, target], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const closed = once(holder, 'close');
    await Promise.race([once(holder.stdout, 'data'), closed]);
    if (holder.exitCode !== null) throw new Error(`${image} cannot be mounted`);
    try {
      return work(`/proc/${holder.pid}/root${target}`);
    } finally {
      holder.stdin.end();
      await closed;
    }
  }
}
