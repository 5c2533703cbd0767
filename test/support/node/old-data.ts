/** The recorded data folder of each format, created by test/fixtures/old-data/record.ts. */
import { randomBytes } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { ensureSystemUsers } from '../../../packages/server/src/host/process/users.ts';
import type { ApiSnapshot } from '../../fixtures/old-data/api-snapshot.ts';
import type { Logins } from '../../fixtures/old-data/record-access.ts';
import { projectRoot } from './node.ts';

const fixturePath = (format: number, ending: string) =>
  join(projectRoot, 'test/fixtures/old-data', `format${format}.${ending}`);
export const archivePath = (format: number): string => fixturePath(format, 'tar.zst');
/** Recorded API responses of the old node, and its login credentials. */
export const recordPath = (format: number): string => fixturePath(format, 'json');

/**
 * Location of the directory `data`, and in format 1 of `layers` (an additional storage), at the time of recording.
 * Some archived files contain this path.
 */
export const recordedRoot = '/tmp/ryn-01b17fb0';

export const samplePassword = 'correct horse battery';

/** The recording of format 2 or later. */
export interface RecordedSamples {
  readonly token: string;
  /** The responses that show only stored data, by their path. */
  readonly values: Readonly<Record<string, unknown>>;
  /** The other responses, with empty values. */
  readonly shapes: Readonly<Record<string, unknown>>;
}

/** The recording of format 1. */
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
export async function unpackOldData(format = 1): Promise<string> {
  const root = `/tmp/ryn-${randomBytes(4).toString('hex')}`;
  // The archive refers to file owners by name, so the system users must exist.
  await ensureSystemUsers();
  await mkdir(root);
  const unpack = ['--use-compress-program', 'zstd -d --long=27', '-xpf', archivePath(format)];
  await run('tar', [...unpack, '-C', root]);
  for (const name of filesWithRecordedRoot) await replacePath(join(root, name), root);
  return root;
}

export async function readRecorded(): Promise<Recorded> {
  return JSON.parse(await readFile(recordPath(1), 'utf8')) as Recorded;
}

export async function readRecordedSamples(format: number, root: string): Promise<RecordedSamples> {
  const text = await readFile(recordPath(format), 'utf8');
  return JSON.parse(text.replaceAll(recordedRoot, root)) as RecordedSamples;
}

async function replacePath(file: string, root: string): Promise<void> {
  const content = await readFile(file);
  const [old, now] = [Buffer.from(recordedRoot), Buffer.from(root)];
  for (let at = content.indexOf(old); at >= 0; at = content.indexOf(old, at + now.length))
    now.copy(content, at);
  await writeFile(file, content);
}
