/** Runs on User-Mode Linux; see test/lab/storage-network.test.ts. */
import { link, readFile, writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { createCifsDriver } from '../../../packages/server/src/storage/drivers/network/network-folder.ts';
import { minimalDriverHost } from '../../support/storage/storage-subject.ts';
import { startFileServers } from './backends.ts';

it('opens the second hard link of a new file', async () => {
  await startFileServers();
  const properties = { server: '127.0.0.1', share: 'disks', username: 'root', path: '/mnt/links' };
  const host = minimalDriverHost('/run/links', { password: 'secret' });
  const driver = createCifsDriver({ storage: 'links', type: 'cifs', properties }, host);
  await driver.activate();
  await writeFile('/mnt/links/staged', 'data');
  await link('/mnt/links/staged', '/mnt/links/placed');
  expect(await readFile('/mnt/links/placed', 'utf8')).toBe('data');
  await driver.deactivate();
});
