/** Tests `pvesm prune-backups` against an HTTP server on a real Unix socket. */
import { expect, it } from 'vitest';
import { runTest } from '../test-support.ts';
import { fakeDaemon } from '../testing/daemon-testbed.ts';

const daemon = fakeDaemon();
const run = (words: string) => runTest(words.split(' '), { socket: daemon.socket });
const receivedRequests = () =>
  daemon.received.map(({ verb, path, params }) => [`${verb} ${path}`, Object.fromEntries(params)]);

it('prints a preview sorted by guest and time with --dry-run', async () => {
  const backup = (vmid: number, ctime: number, mark: string) => ({
    volid: `local:backup/${vmid}-${ctime}`,
    type: 'qemu',
    vmid,
    ctime,
    mark,
  });
  const data = [backup(200, 1, 'remove'), backup(100, 5, 'keep'), backup(100, 4, 'remove')];
  daemon.handle = () => ({ body: { data } });
  const { out } = await run('pvesm prune-backups local --dry-run --keep-last 1 --keep-daily 7 --vmid 100');
  expect(out.trimEnd().split('\n').slice(2)).toEqual([
    'Backup                    Backup-ID Prune-Mark',
    'local:backup/100-4         qemu/100     remove',
    'local:backup/100-5         qemu/100       keep',
    'local:backup/200-1         qemu/200     remove',
  ]);
  expect(receivedRequests()).toEqual([
    [
      'GET /nodes/pve1/storage/local/prunebackups',
      { vmid: '100', 'prune-backups': 'keep-last=1,keep-daily=7' },
    ],
  ]);
});

it('sends no retention settings when no keep option is given', async () => {
  daemon.handle = () => ({ body: { data: null } });
  expect((await run('pvesm prune-backups local')).code).toBe(0);
  expect(receivedRequests()).toEqual([['DELETE /nodes/pve1/storage/local/prunebackups', {}]]);
});
