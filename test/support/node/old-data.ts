/** Archived data directory of the old release, created by test/fixtures/old-data/record.ts. */
import { randomBytes } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { ensureSystemUsers } from '../../../packages/server/src/host/process/users.ts';
import type { ApiSnapshot } from '../../fixtures/old-data/api-snapshot.ts';
import type { Logins } from '../../fixtures/old-data/record-access.ts';
import { projectRoot } from './node.ts';

export const archivePath = join(projectRoot, 'test/fixtures/old-data/01b17fb.tar.zst');

/**
 * Location of the directories `data` and `layers` (an additional storage) at the time of recording. Some
 * archived files contain this path.
 */
export const recordedRoot = '/tmp/ryn-01b17fb0';

/** Recorded API responses of the old node, and its login credentials. */
export const recordPath = join(projectRoot, 'test/fixtures/old-data/01b17fb.json');

export interface Recorded {
  readonly picture: ApiSnapshot;
  readonly logins: Logins;
}

/** Files that contain `recordedRoot`. */
const filesWithRecordedRoot = ['data/config.db', 'data/node.db'];

/**
 * Unpacks the archive to a new directory and returns its path. The new path has the same length as
 * `recordedRoot`, so that it can overwrite the recorded path directly in the database files.
 */
export async function unpackOldData(): Promise<string> {
  const root = `/tmp/ryn-${randomBytes(4).toString('hex')}`;
  // The archive refers to file owners by name, so the system users must exist.
  await ensureSystemUsers();
  await mkdir(root);
  const unpack = ['--use-compress-program', 'zstd -d --long=27', '-xpf', archivePath];
  await run('tar', [...unpack, '-C', root]);
  for (const name of filesWithRecordedRoot) await replacePath(join(root, name), root);
  return root;
}

export async function readRecorded(): Promise<Recorded> {
  return JSON.parse(await readFile(recordPath, 'utf8')) as Recorded;
}

async function replacePath(file: string, root: string): Promise<void> {
  const content = await readFile(file);
  const [old, now] = [Buffer.from(recordedRoot), Buffer.from(root)];
  for (let at = content.indexOf(old); at >= 0; at = content.indexOf(old, at + now.length))
    now.copy(content, at);
  await writeFile(file, content);
}
