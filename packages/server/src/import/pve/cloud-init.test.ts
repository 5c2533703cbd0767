import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { parseConfigFile } from '../../guests/core/config/config-file.ts';
import { run } from '../../host/process/exec.ts';
import type { DiskReader, SourceNote } from '../assistant/source.ts';
import { mutationsOf } from '../inspect/testing/mutate.fixture.ts';
import { findInstanceId, readCloudInitInstance } from './cloud-init.ts';

const id = 'a'.repeat(40);
const noCloud = `instance-id: ${id}\n`;
const other = `instance-id: ${'b'.repeat(40)}\n`;

async function isoOf(...files: string[]): Promise<Buffer> {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-iso-'));
  try {
    const paths = files.map((_text, index) => join(folder, `file${index}`));
    await Promise.all(paths.map((path, index) => writeFile(path, files[index] ?? '')));
    await run('xorriso', ['-as', 'mkisofs', '-quiet', '-J', '-R', '-o', join(folder, 'iso'), ...paths]);
    return await readFile(join(folder, 'iso'));
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function read(content: Buffer | RyokanError, lines = '', hasDns = false) {
  const openDisk = async () => {
    if (!Buffer.isBuffer(content)) throw content;
    async function* pieces() {
      yield* [2048, (content as Buffer).subarray(2048)];
    }
    return partial<DiskReader>({ size: content.length, read: pieces, close: async () => {} });
  };
  const file = parseConfigFile(`ide2: lvm:vm-100-cloudinit,media=cdrom\n${lines}`, '100.conf');
  const notes: SourceNote[] = [];
  const hostDns = async () => {
    if (!hasDns) throw new RyokanError('failed', 'no permission');
    return { servers: ['192.0.2.53'], search: ['old.example'] };
  };
  const instance = await readCloudInitInstance(
    { openDisk },
    'pve',
    file,
    { vmid: 100, snippets: [], hostDns },
    notes,
  );
  return { instance, notes: notes.map(({ level, key }) => `${level} ${key}`) };
}

test.each([
  ['nocloud', noCloud],
  [
    'configdrive2',
    `{\n     "uuid": "${id}",\n     "network_config": { "content_path": "/content/0000" }\n}\n`,
  ],
  [
    'Windows',
    JSON.stringify({
      public_keys: { 'key-0': 'A'.repeat(3000) },
      uuid: id,
      network_config: { content_path: '/content/0000' },
    }),
  ],
])('finds the ID for %s, and ignores the user data and an earlier image', async (_name, meta) => {
  const image = await isoOf(`#cloud-config\n${other}`, meta);
  expect(findInstanceId(Buffer.concat([image, Buffer.from(other)]))).toBe(id);
});

test('returns the options from which the drive was generated', async () => {
  const lines = 'name: new\nciuser: me\n[special:cloudinit]\nname: old\nadded: ciuser\n';
  expect(await read(await isoOf(noCloud), lines)).toEqual({
    instance: { id, properties: { name: 'old' } },
    notes: [],
  });
});

test('computes the ID with the DNS settings of the old host if the drive cannot be read', async () => {
  const lines = 'name: vm100\nciuser: admin\nnet0: virtio=BC:24:11:00:00:01\nipconfig0: ip=dhcp\n';
  expect(await read(new RyokanError('failed', 'gone'), lines, true)).toMatchObject({
    instance: { id: '2a4d7181103e02000b7744c58c9281bfc86e8e58' },
    notes: [],
  });
  expect((await read(Buffer.alloc(0), `${lines}cicustom: user=local:snippets/a\n`, true)).notes).toEqual([
    'warning ide2',
  ]);
});

test('warns if the drive is empty, ambiguous or unreadable, and the ID cannot be computed', async () => {
  for (const content of [
    Buffer.alloc(2 ** 16),
    await isoOf(noCloud, other),
    new RyokanError('failed', 'gone'),
  ])
    expect(await read(content)).toEqual({ instance: undefined, notes: ['warning ide2'] });
});

test('fails on a broken connection, so that the import is retried', async () => {
  await expect(read(new RyokanError('unavailable', 'reset'))).rejects.toThrow('reset');
});

test.each(['citype: opennebula', 'cicustom: meta=local:snippets/a'])('needs no ID with %s', async (line) => {
  expect(await read(Buffer.alloc(0), line)).toEqual({ instance: undefined, notes: [] });
});

test('finds a well-formed ID or none in a damaged image', async () => {
  const image = await isoOf(noCloud);
  for (const damaged of mutationsOf(image.subarray(0, image.indexOf(noCloud) + 2048), 300))
    expect(findInstanceId(damaged) ?? id).toMatch(/^[\da-f]{40}$/);
});
