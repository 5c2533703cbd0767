/**
 * Gives the daemon a private copy of the program files. dpkg, npm and the build replace files while the daemon,
 * its workers and the HA guard are running, and these processes load further files of their own version for
 * as long as they run.
 */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, statSync, utimesSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { messageOf } from '@ryokan/api/errors.ts';
import { errorCode } from '@ryokan/server/host/files.ts';
import { installedPath } from '@ryokan/server/host/install-layout.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { copyProgramFiles, programFiles } from './program-files.ts';
import { note } from './terminal.ts';

/** Outside the data folder, which may be mounted with noexec. packaging/debian/ryokan.postrm also names it. */
const pinnedBuildsFolder = '/var/lib/ryokan-builds';
/** A build that was pinned this recently is kept, because its daemon may not have started yet. */
const graceMs = 3_600_000;

/**
 * Returns the folder from which to start the daemon. If no copy can be made, that is the installation itself.
 * Call this before stopping the old daemon, because the first copy of a build waits for a busy file system.
 */
export async function pinInstalledBuild(): Promise<string> {
  const installation = dirname(installedPath('daemon.js'));
  try {
    return await pinBuild(installation, pinnedBuildsFolder);
  } catch (error) {
    // A node must start on a full disk, because the user needs it to free space.
    note(`warning: ${messageOf(error)}; stop the node before you upgrade ${installation}`);
    return installation;
  }
}

/** Copies the build in `source` to a folder below `parent` unless it is there, and deletes unused copies. */
export async function pinBuild(source: string, parent: string): Promise<string> {
  const files = programFiles(source);
  const hash = createHash('sha256');
  for (const [name, path] of files) hash.update(`${name}\0`).update(readFileSync(path));
  const folder = join(parent, hash.digest('hex').slice(0, 16));
  if (!existsSync(folder)) {
    const partial = `${folder}.${process.pid}`;
    try {
      copyProgramFiles(files, partial);
      // Without this, a power failure could leave empty files under the final name.
      await run('sync', ['--file-system', partial]);
      renameSync(partial, folder);
    } finally {
      rmSync(partial, { recursive: true, force: true });
    }
  }
  utimesSync(folder, new Date(), new Date());
  removeUnusedBuilds(parent);
  return folder;
}

function removeUnusedBuilds(parent: string): void {
  const old = readdirSync(parent)
    .map((name) => join(parent, name))
    .filter((folder) => Date.now() - statSync(folder).mtimeMs > graceMs);
  for (const folder of old) if (!isMapped(folder)) rmSync(folder, { recursive: true });
}

/** The daemon and the workers map the SQLite module of their build, and the guard maps its own binary. */
function isMapped(folder: string): boolean {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .some((pid) => {
      try {
        return readFileSync(`/proc/${pid}/maps`, 'utf8').includes(`${folder}/`);
      } catch (error) {
        // EACCES means that the process is more privileged than this one, so no node has started it.
        if (['ENOENT', 'ESRCH', 'EACCES'].includes(errorCode(error))) return false;
        throw error;
      }
    });
}
