import * as jobs from '@ryokan/api/methods/backup/backup-jobs.ts';
import * as storages from '@ryokan/api/methods/storage/storage.ts';
import { expect, it } from 'vitest';
import { fakeDaemon } from '../daemon-testbed.ts';
import { buildCliManifest } from '../manifest-build.ts';
import { runTest } from '../test-support.ts';

const daemon = fakeDaemon();
const { manifest } = buildCliManifest(
  [jobs.backupJobCreate, storages.storageCreate, storages.storageUpdate],
  '1.0',
);
const warning = "warning: there is no node 'pve9'. Check the name with 'pvesh get /nodes'\n";

it.each([
  ['pvesm add dir typo --path /typo --nodes pve1,pve9', warning],
  ['pvesh create /cluster/backup --schedule daily --all 1 --node pve9', warning],
  ['pvesm set local --nodes pve1', ''],
])('%s warns only of unknown nodes', async (words, expected) => {
  daemon.handle = ({ verb }) => ({ body: { data: verb === 'GET' ? [{ node: 'pve1' }] : null } });
  const { code, err } = await runTest(words.split(' '), { socket: daemon.socket, manifest: () => manifest });
  expect({ code, err }).toEqual({ code: 0, err: expected });
});
