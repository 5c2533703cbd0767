import * as jobs from '@ryokan/api/methods/backup/backup-jobs.ts';
import * as storages from '@ryokan/api/methods/storage/storage.ts';
import { expect, it } from 'vitest';
import { buildCliManifest } from '../manifest-build.ts';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest(
  [jobs.backupJobCreate, storages.storageCreate, storages.storageUpdate],
  '1.0',
);

it.each([
  'pvesm add dir typo --path /typo --nodes pve9',
  'pvesh create /cluster/backup --schedule daily --all 1 --node pve9',
])('%s prints the notes of the response and succeeds', async (words) => {
  daemon.handle = () => ({ body: { data: null, notes: ["There is no node 'pve9'"] } });
  const { code, err } = await runTest(words.split(' '), { socket: daemon.socket, manifest: () => manifest });
  expect({ code, err }).toEqual({ code: 0, err: "note: There is no node 'pve9'\n" });
});
