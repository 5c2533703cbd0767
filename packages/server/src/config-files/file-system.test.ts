import { RyokanError } from '@ryokan/api/errors.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { ConfigTree } from './config-tree.ts';
import { FileSystem } from './file-system.ts';
import { errno, Operation } from './fuse-wire.ts';

const root = 1;
const guest = 'nodes/one/qemu-server/100.conf';
let store: MemoryStore;
let tree: ConfigTree;
let files: FileSystem;
let isQuorumLost: boolean;

beforeEach(async () => {
  store = new MemoryStore();
  isQuorumLost = false;
  const refusal = () => (isQuorumLost ? new RyokanError('unavailable', 'no quorum') : undefined);
  tree = new ConfigTree(store, 'one', refusal, { 'storage.cfg': 'dir: local\n\tpath storage\n' });
  files = new FileSystem(tree);
  await store.commit(
    [],
    [
      { path: 'datacenter.cfg', text: 'keyboard: ja\n' },
      { path: guest, text: 'memory: 64\n' },
      { path: 'vmlist/100', text: 'qemu one\n' },
    ],
  );
});

afterEach(() => vi.useRealTimers());

async function fuseRequest(operation: number, node: number, body: Buffer = Buffer.alloc(0)): Promise<Buffer> {
  const result = await files.serve({ operation, id: 1n, node, body });
  if (result?.error !== 0) throw new Error(`errno ${result?.error}`);
  return result.body ?? Buffer.alloc(0);
}
const numbers = (...values: readonly (readonly [value: number, bytes: 4 | 8])[]): Buffer =>
  Buffer.concat(
    values.map(([value, bytes]) => {
      const buffer = Buffer.alloc(bytes);
      buffer.writeUInt32LE(value);
      return buffer;
    }),
  );
const nodeOf = async (name: string): Promise<number> =>
  Number((await fuseRequest(Operation.lookup, root, Buffer.from(`${name}\0`))).readBigUInt64LE(0));
const open = async (node: number, flags: number): Promise<Buffer> =>
  (await fuseRequest(Operation.open, node, numbers([flags, 4], [0, 4]))).subarray(0, 8);
const write = (node: number, handle: Buffer, text: string | Buffer): Promise<Buffer> => {
  const head = numbers([0, 8], [Buffer.byteLength(text), 4], [0, 4], [0, 8], [0, 4], [0, 4]);
  return fuseRequest(Operation.write, node, Buffer.concat([handle, head, Buffer.from(text)]));
};
const writeTruncateFlags = 0o1001;

test('truncates the content of the caller while another program reads the file', async () => {
  const node = await nodeOf('datacenter.cfg');
  const size = (bytes: number) => numbers([bytes, 8]);
  await store.commit([], [{ path: 'datacenter.cfg', text: 'keyboard: ja\nlanguage: ja\nconsole: html5\n' }]);
  const writer = await open(node, 0o2);
  await open(node, 0);
  await write(node, writer, 'keyboard: de\n');
  await fuseRequest(Operation.setattr, node, Buffer.concat([numbers([0x48, 8]), writer, size(26)]));
  await fuseRequest(Operation.flush, node, writer);
  await fuseRequest(Operation.release, node, writer);
  expect(store.get('datacenter.cfg')?.text).toBe('keyboard: de\nlanguage: ja\n');
  // truncate(2) names no handle.
  await fuseRequest(Operation.setattr, node, Buffer.concat([numbers([0x8, 8], [0, 8]), size(13)]));
  expect(store.get('datacenter.cfg')?.text).toBe('keyboard: de\n');
});

test('stores a written file on close, or rejects it and records the reason', async () => {
  const node = await nodeOf('datacenter.cfg');
  for (const [text, error] of [
    ['nonsense\n', `errno ${errno.EINVAL}`],
    ['keyboard: de\n', undefined],
  ] as const) {
    const handle = await open(node, writeTruncateFlags);
    // Shells close a duplicate of the descriptor before they write.
    await fuseRequest(Operation.flush, node, handle);
    expect(store.get('datacenter.cfg')?.text).toBe('keyboard: ja\n');
    await write(node, handle, text);
    const closed = fuseRequest(Operation.flush, node, handle);
    if (error) await expect(closed).rejects.toThrow(error);
    else await closed;
    await fuseRequest(Operation.release, node, handle);
  }
  expect(store.get('datacenter.cfg')?.text).toBe('keyboard: de\n');
  expect(tree.entry('.refused')).toMatchObject({ text: expect.stringContaining("not 'option: value'") });
});

test('does not overwrite a concurrent change', async () => {
  const node = await nodeOf('datacenter.cfg');
  const handle = await open(node, writeTruncateFlags);
  await store.commit([], [{ path: 'datacenter.cfg', text: 'keyboard: fr\n' }]);
  await write(node, handle, 'keyboard: de\n');
  await expect(fuseRequest(Operation.flush, node, handle)).rejects.toThrow(`errno ${errno.EBUSY}`);
  expect(store.get('datacenter.cfg')?.text).toBe('keyboard: fr\n');
});

test("moving a guest's config transfers the guest to the other node in one transaction", async () => {
  const seen: number[] = [];
  store.watch('', (changes) => seen.push(changes.length));
  await tree.rename(guest, 'nodes/two/qemu-server/100.conf');
  expect(seen).toEqual([3]);
  expect(store.get(guest)).toBeUndefined();
  expect(store.get('vmlist/100')?.text).toBe('qemu two\n');
});

test('requires a free VMID for a new guest and releases it when the guest is removed', async () => {
  const copy = 'nodes/two/lxc/100.conf';
  await expect(tree.write(copy, 'memory: 64\n', 0)).rejects.toThrow("VMID 100 is in use on node 'one'");
  const other = 'nodes/two/qemu-server/200.conf';
  await tree.write(other, 'memory: 32\n', 0);
  await expect(tree.rename(guest, other)).rejects.toThrow("VMID 200 is in use on node 'two'");
  // Save the way editors do, by renaming a temporary file.
  await tree.write('nodes/two/qemu-server/200.new', 'memory: 128\n', 0);
  await tree.rename('nodes/two/qemu-server/200.new', other);
  expect(store.get(other)?.text).toBe('memory: 128\n');
  await tree.remove(guest);
  expect(store.get('vmlist/100')).toBeUndefined();
});

test('shows the default storage.cfg and lets the user extend it', async () => {
  expect(tree.list('')).toContain('storage.cfg');
  await tree.rename('storage.cfg', 'storage.cfg~');
  const text = `${store.get('storage.cfg~')?.text}\ndir: more\n\tpath /srv\n`;
  await tree.write('storage.cfg', text, 0);
  expect(tree.entry('storage.cfg')).toMatchObject({ text: expect.stringContaining('dir: local') });
});

test('allows reads but rejects changes without quorum', async () => {
  isQuorumLost = true;
  const node = await nodeOf('datacenter.cfg');
  const read = Buffer.concat([await open(node, 0), numbers([0, 8], [4096, 4], [0, 4])]);
  expect((await fuseRequest(Operation.read, node, read)).toString()).toBe('keyboard: ja\n');
  await expect(open(node, writeTruncateFlags)).rejects.toThrow(`errno ${errno.EROFS}`);
  await expect(fuseRequest(Operation.unlink, root, Buffer.from('datacenter.cfg\0'))).rejects.toThrow(
    `errno ${errno.EROFS}`,
  );
});

test("lists the root directory with symlinks to this node's directories", () => {
  expect(tree.list('')).toEqual(
    expect.arrayContaining(['.vmlist', 'datacenter.cfg', 'local', 'nodes', 'priv', 'qemu-server']),
  );
  expect(tree.list('')).not.toContain('vmlist');
  for (const folder of [
    'sdn/firewall',
    'notification-templates/default',
    'priv/storage',
    'priv/metricserver',
  ])
    expect(tree.entry(folder)).toEqual({ kind: 'folder' });
  expect(tree.list('nodes/one/qemu-server')).toEqual(['100.conf']);
});

const names = (...list: readonly string[]): Buffer => Buffer.from(list.map((name) => `${name}\0`).join(''));

async function create(name: string): Promise<{ node: number; handle: Buffer }> {
  const response = await fuseRequest(Operation.create, root, Buffer.concat([Buffer.alloc(16), names(name)]));
  return { node: Number(response.readBigUInt64LE(0)), handle: response.subarray(128, 136) };
}

async function close(node: number, handle: Buffer): Promise<void> {
  await fuseRequest(Operation.flush, node, handle);
  await fuseRequest(Operation.release, node, handle);
}

test('handles a request only after the empty content of a closed file is stored', async () => {
  const { node, handle } = await create('notes');
  const commit = store.commit.bind(store);
  let answer = () => {};
  const answered = new Promise<void>((resolve) => {
    answer = resolve;
  });
  store.commit = (...args) => answered.then(() => commit(...args));
  // The kernel does not wait for the answer to a release.
  const released = fuseRequest(Operation.release, node, handle);
  const opened = open(node, writeTruncateFlags);
  answer();
  await released;
  await write(node, await opened, 'text');
  await close(node, await opened);
  expect(store.get('notes')?.text).toBe('text');
});

test('reports the time of the last change, also after a restart', async () => {
  const modified = async (node: number) => {
    const response = await fuseRequest(Operation.getattr, node);
    return Number(response.readBigUInt64LE(48)) * 1000 + response.readUInt32LE(68) / 1e6;
  };
  const time = Date.now() + 5250;
  vi.useFakeTimers({ toFake: ['Date'], now: time });
  await store.commit([], [{ path: 'datacenter.cfg', text: 'keyboard: fr\n' }]);
  expect(await modified(root)).toBeLessThan(time);
  vi.setSystemTime(time + 1000);
  await store.commit([], [{ path: 'notes', text: '' }]);
  expect(await modified(root)).toBe(time + 1000);
  files = new FileSystem(new ConfigTree(store, 'one', () => undefined));
  expect(await modified(await nodeOf('datacenter.cfg'))).toBe(time);
});

test('returns the bytes of a binary file unchanged', async () => {
  const bytes = Buffer.from([0x81, 0xfe, 0, 0x42]);
  const { node, handle } = await create('disk.key');
  await write(node, handle, bytes);
  await close(node, handle);
  const read = Buffer.concat([await open(node, 0), numbers([0, 8], [4096, 4], [0, 4])]);
  expect(await fuseRequest(Operation.read, node, read)).toEqual(bytes);
  expect((await fuseRequest(Operation.getattr, node)).readBigUInt64LE(24)).toBe(4n);
});

test('appends every write of a file that was opened with O_APPEND', async () => {
  const node = await nodeOf('datacenter.cfg');
  const handle = await open(node, 0o2001);
  for (const text of ['language: de\n', 'keyboard: de\n']) await write(node, handle, text);
  await close(node, handle);
  expect(store.get('datacenter.cfg')?.text).toBe('keyboard: ja\nlanguage: de\nkeyboard: de\n');
});

test('does not recreate a file that was deleted before it was closed', async () => {
  const { node, handle } = await create('4913');
  await fuseRequest(Operation.unlink, root, names('4913'));
  await close(node, handle);
  expect(store.get('4913')).toBeUndefined();
});

test('saves a temporary file that is renamed before it is closed', async () => {
  const { node, handle } = await create('new');
  await write(node, handle, 'keyboard: de\n');
  await fuseRequest(
    Operation.rename,
    root,
    Buffer.concat([numbers([root, 8]), names('new', 'datacenter.cfg')]),
  );
  await close(node, handle);
  expect([store.get('datacenter.cfg')?.text, store.get('new')]).toEqual(['keyboard: de\n', undefined]);
  expect(await nodeOf('datacenter.cfg')).toBe(node);
});

test('refuses to exchange two files instead of overwriting one', async () => {
  await tree.write('other', 'keyboard: de\n', 0);
  const body = Buffer.concat([numbers([root, 8], [2, 4], [0, 4]), names('other', 'datacenter.cfg')]);
  await expect(fuseRequest(Operation.rename2, root, body)).rejects.toThrow(`errno ${errno.EINVAL}`);
});

test.each([
  ['sed -i.bak', () => tree.rename(`${guest}.new`, guest)],
  ['an editor that writes a new file', () => tree.write(guest, 'memory: 4G\n', 0)],
])('keeps the guest if %s is refused after it has renamed the config', async (_program, save) => {
  await tree.write(`${guest}.new`, 'memory: 4G\n', 0);
  await tree.rename(guest, `${guest}.bak`);
  await expect(save()).rejects.toThrow("line 1: invalid value of 'memory'");
  expect(store.get(guest)?.text).toBe('memory: 64\n');
  expect(store.get('vmlist/100')?.text).toBe('qemu one\n');
  expect(store.get(`${guest}.bak`)?.text).toBe('memory: 64\n');
});

test('does not bring back a guest whose config was renamed long ago', async () => {
  await tree.rename(guest, `${guest}.off`);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 3_600_000 });
  await expect(tree.write(guest, 'memory: 4G\n', 0)).rejects.toThrow('memory');
  expect(store.get(guest)).toBeUndefined();
});

test('moves a guest with an invalid value to another node', async () => {
  await store.commit([], [{ path: guest, text: 'memory: 4G\n' }]);
  await tree.rename(guest, 'nodes/two/qemu-server/100.conf');
  expect(store.get('vmlist/100')?.text).toBe('qemu two\n');
});

test('keeps a directory after its last file is removed, until it is removed itself', async () => {
  await store.commit([], [{ path: 'own/deep/file', text: '' }]);
  await tree.remove('own/deep/file');
  expect([tree.removeFolder('own/deep'), tree.removeFolder('own')]).toEqual([true, true]);
  expect(tree.entry('own')).toBeUndefined();
});

test('keeps the guest if the file that mv copies over its deleted config is refused', async () => {
  await tree.remove(guest);
  await expect(tree.write(guest, 'memory: 4G\n', 0)).rejects.toThrow('memory');
  expect([store.get(guest)?.text, store.get('vmlist/100')?.text]).toEqual(['memory: 64\n', 'qemu one\n']);
});

test('lets a program create storage.cfg exclusively after deleting it', async () => {
  const text = 'dir: nas\n\tpath /srv\n';
  await tree.write('storage.cfg', text, 0);
  await fuseRequest(Operation.unlink, root, names('storage.cfg'));
  await expect(nodeOf('storage.cfg')).rejects.toThrow(`errno ${errno.ENOENT}`);
  const { node, handle } = await create('storage.cfg');
  await write(node, handle, text);
  await close(node, handle);
  expect(store.get('storage.cfg')?.text).toBe(text);
});

test('restores the replaced content if a later part of a redirection is refused', async () => {
  const node = await nodeOf('datacenter.cfg');
  const handle = await open(node, writeTruncateFlags | 0o2000);
  await write(node, handle, 'language: de\n');
  await fuseRequest(Operation.flush, node, handle);
  await write(node, handle, 'nonsense\n');
  await expect(fuseRequest(Operation.flush, node, handle)).rejects.toThrow(`errno ${errno.EINVAL}`);
  await fuseRequest(Operation.release, node, handle);
  expect(store.get('datacenter.cfg')?.text).toBe('keyboard: ja\n');
});

test('keeps the lines of all programs that append at the same time', async () => {
  const node = await nodeOf('datacenter.cfg');
  const [first, second] = [await open(node, 0o2001), await open(node, 0o2001)];
  await write(node, first, '#1\n');
  await write(node, second, '#2\n');
  await Promise.all([fuseRequest(Operation.flush, node, first), close(node, second)]);
  await write(node, first, '#3\n');
  await close(node, first);
  expect(store.get('datacenter.cfg')?.text).toBe('keyboard: ja\n#1\n#2\n#3\n');
});

test('does not recreate a removed document for a program that appends to it', async () => {
  const node = await nodeOf('datacenter.cfg');
  const handle = await open(node, 0o2001);
  await store.commit([], [{ path: 'datacenter.cfg', text: null }]);
  await write(node, handle, '#1\n');
  await expect(fuseRequest(Operation.flush, node, handle)).rejects.toThrow(`errno ${errno.EBUSY}`);
});

test('shows each guest on its own line of .vmlist', async () => {
  await tree.write('nodes/two/lxc/200.conf', 'memory: 64\n', 0);
  const { text } = tree.entry('.vmlist') as { text: string };
  expect(Object.keys(JSON.parse(text).ids)).toEqual(['100', '200']);
  expect(text.split('\n').filter((line) => line.includes('lxc'))).toEqual([
    expect.stringMatching(/^"200": \{ "node": "two", "type": "lxc", "version": \d+ \}/),
  ]);
});

test('lets the kernel cache the attributes of permanent directories only, and reports when they change', async () => {
  await store.commit([], [{ path: 'own/notes', text: '' }]);
  const isCached = async (name: string) => [
    (await fuseRequest(Operation.lookup, root, Buffer.from(`${name}\0`))).subarray(24, 32).some(Boolean),
    (await fuseRequest(Operation.getattr, await nodeOf(name))).subarray(0, 16).some(Boolean),
  ];
  for (const name of ['nodes', 'firewall']) expect(await isCached(name), name).toEqual([true, true]);
  for (const name of ['own', 'datacenter.cfg', '.vmlist'])
    expect(await isCached(name), name).toEqual([false, false]);
  const changed = vi.fn();
  files.onAttributesChanged(changed);
  await store.commit([], [{ path: 'firewall/100.fw', text: '' }]);
  expect(changed.mock.calls).toEqual([[await nodeOf('firewall')]]);
});

test('lists a directory once for all of its pages, and again after a rewind', async () => {
  const handle = (await fuseRequest(Operation.opendir, root)).subarray(0, 8);
  const page = (offset: number) =>
    fuseRequest(Operation.readdir, root, Buffer.concat([handle, numbers([offset, 8], [4096, 4])]));
  const list = vi.spyOn(tree, 'list');
  await page(0);
  await store.commit([], [{ path: 'notes', text: '' }]);
  for (const offset of [2, 4, 6]) await page(offset);
  expect(list).toHaveBeenCalledTimes(1);
  expect(String(await page(0))).toContain('notes');
});

test('queries the history once for each revision of a file', async () => {
  const history = vi.spyOn(store, 'history');
  const node = await nodeOf('datacenter.cfg');
  for (let round = 0; round < 5; round++) await fuseRequest(Operation.getattr, node);
  expect(history).toHaveBeenCalledTimes(1);
  await store.commit([], [{ path: 'datacenter.cfg', text: 'keyboard: fr\n' }]);
  await fuseRequest(Operation.getattr, node);
  expect(history).toHaveBeenCalledTimes(2);
});

test('makes the kernel look up a cached name again after another process has deleted the file', async () => {
  const node = await nodeOf('datacenter.cfg');
  await store.commit([], [{ path: 'datacenter.cfg', text: null }]);
  const [stale, name] = [`errno ${errno.ESTALE}`, Buffer.from('datacenter.cfg\0')];
  await expect(fuseRequest(Operation.getattr, node)).rejects.toThrow(stale);
  await expect(open(node, writeTruncateFlags)).rejects.toThrow(stale);
  await expect(fuseRequest(Operation.unlink, root, name)).rejects.toThrow(stale);
  await expect(nodeOf('datacenter.cfg')).rejects.toThrow(`errno ${errno.ENOENT}`);
});
