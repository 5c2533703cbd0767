import type { IncomingMessage } from 'node:http';
import { Readable } from 'node:stream';
import { describe, expect, test, vi } from 'vitest';
import { VsphereClient } from './client.ts';
import { datastoreFiles } from './datastore-files.ts';
import { LockedFileError, readRange } from './files.ts';

const names = ['ssd+hdd', 'ssd hdd', 'R&D'];
const datacenter = { id: 'dc', path: 'dc', datastores: names.map((name) => ({ name, uuid: name })) };

describe.each([1, 2])('a server that decodes the query %i times', (times) => {
  const login = { server: '127.0.0.1', port: 1, username: 'root', password: '' };
  const client = new VsphereClient(login, { folder: '', revision: 0 });
  const download = vi.spyOn(client, 'download').mockImplementation(async ({ path }) => {
    const [file = '', query] = path.split('?');
    let name = new URLSearchParams(query).get('dsName') ?? '';
    if (times === 2) name = new URLSearchParams(`name=${name}`).get('name') ?? '';
    const statusCode = (names.includes(name) && { '/folder/vm': 200, '/folder/locked': 500 }[file]) || 404;
    const headers = { 'content-length': String(name.length) };
    return Object.assign(Readable.from([Buffer.from(name)]), { statusCode, headers }) as IncomingMessage;
  });
  const files = datastoreFiles(client, datacenter);

  test.each(names)('reads a file from the datastore %s', async (name) => {
    const file = await files.open(`${name}/vm`);
    download.mockClear();
    expect(String(await readRange(file, 0, file.size))).toBe(name);
    expect(download).toHaveBeenCalledOnce();
  });

  test('tells a locked file from a missing one', async () => {
    await expect(files.open('ssd+hdd/locked')).rejects.toBeInstanceOf(LockedFileError);
    await expect(files.open('ssd+hdd/other')).rejects.toMatchObject({ code: 'not-found' });
  });
});
