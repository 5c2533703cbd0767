/**
 * Gives each confined process of a VM a private folder, which it sees in place of the shared run/qemu. Sockets and files
 * cross between the two as hard links. The node never follows a path into a private folder, because the process could
 * put a symlink there that leads to another VM's socket.
 */
import {
  chownSync,
  type FSWatcher,
  linkSync,
  lstatSync,
  mkdirSync,
  renameSync,
  rmSync,
  watch,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { every } from '../../../host/every.ts';
import { errorCode, type Owner, readDirOrEmpty } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';

/** Only root can enter this folder. */
export const confinementFolder = (paths: DataPaths, vmid: number): string =>
  join(paths.run, 'confined', String(vmid));

/** In case inotify is unavailable. */
const publishIntervalMs = 100;

export class PrivateRunFolder {
  readonly path: string;

  /** `process` names one of the VM's processes, such as `qemu`. */
  constructor(
    private readonly paths: DataPaths,
    vmid: number,
    process: string,
  ) {
    this.path = join(confinementFolder(paths, vmid), process);
  }

  /** Creates the folder, without the files of an earlier process. */
  create({ uid, gid }: Owner): void {
    rmSync(this.path, { recursive: true, force: true });
    mkdirSync(this.path, { recursive: true, mode: 0o700 });
    chownSync(this.path, uid, gid);
  }

  /** Returns true if `path` is directly in the shared folder. */
  covers(path: string): boolean {
    return dirname(path) === this.paths.qemuRun;
  }

  /** Returns true if the process has created `path`, whatever its type. */
  has(path: string): boolean {
    return lstatIfPresent(this.inside(path)) !== undefined;
  }

  /** Lets the process use a socket or file of the shared folder. Does nothing if there is none. */
  share(path: string): void {
    this.remove(path);
    linkIfPresent(path, this.inside(path));
  }

  /**
   * Shows a socket or regular file that the process has created in the shared folder. Returns false if the process has
   * not created one of that type.
   */
  publish(path: string, type: 'socket' | 'file' = 'socket'): boolean {
    // The type is checked on a link that the process cannot replace.
    const staged = join(dirname(this.path), `${basename(path)}.${process.pid}`);
    try {
      if (!linkIfPresent(this.inside(path), staged)) return false;
      const stats = lstatSync(staged);
      if (!(type === 'socket' ? stats.isSocket() : stats.isFile())) return false;
      renameSync(staged, path);
      return true;
    } finally {
      rmSync(staged, { force: true });
    }
  }

  /** Publishes the sockets as they appear while `work` runs. They all exist on the node once it has succeeded. */
  async publishDuring<T>(sockets: readonly string[], work: () => Promise<T>): Promise<T> {
    let missing = sockets;
    const publish = () => {
      missing = missing.filter((path) => !this.has(path) || !this.publish(path));
    };
    const tryPublish = () => {
      try {
        publish();
      } catch {
        // The last attempt reports the error.
      }
    };
    const timer = every('the sockets of a starting VM', publishIntervalMs, tryPublish);
    let watcher: FSWatcher | undefined;
    try {
      watcher = watch(this.path, { persistent: false }, tryPublish).on('error', () => {});
    } catch {
      // The timer finds the sockets.
    }
    try {
      tryPublish();
      const result = await work();
      publish();
      return result;
    } finally {
      watcher?.close();
      await timer.stop();
    }
  }

  /** Removes the private name of a file of the shared folder. */
  remove(path: string): void {
    rmSync(this.inside(path), { recursive: true, force: true });
  }

  /** Removes the published sockets from the shared folder. The process must have exited. */
  withdrawSockets(): void {
    for (const name of readDirOrEmpty(this.path)) {
      const path = join(this.paths.qemuRun, name);
      const shown = lstatIfPresent(path);
      if (shown?.isSocket() && shown.ino === lstatIfPresent(this.inside(path))?.ino && shown.uid !== 0)
        rmSync(path, { force: true });
    }
  }

  private inside(path: string): string {
    return join(this.path, basename(path));
  }
}

const lstatIfPresent = (path: string) => lstatSync(path, { throwIfNoEntry: false });

/** link(2) does not follow a symlink. */
function linkIfPresent(from: string, to: string): boolean {
  try {
    linkSync(from, to);
    return true;
  } catch (error) {
    if (errorCode(error) === 'ENOENT') return false;
    throw error;
  }
}
