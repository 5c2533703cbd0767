/** Tests what the kernel caches of /etc/pve, with a real mount. */
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openSqliteStore, type SqliteStore } from '@ryokan/server/config-store/sqlite/store.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { commandLine } from '@ryokan/server/host/process/procfs.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { startNode, type TestNode } from '../../support/node/node.ts';

const mount = mkdtempSync(join(tmpdir(), 'ryokan-pve-'));
const folder = 'nodes/test1/qemu-server';
let node: TestNode;
let store: SqliteStore;

/** Changes the documents without passing through the kernel, as the daemon does. */
const setGuests = (vmids: readonly number[], text: string | null) =>
  store.commit(
    [],
    vmids.flatMap((vmid) => [
      { path: `${folder}/${vmid}.conf`, text },
      { path: `vmlist/${vmid}`, text: text && 'qemu test1\n' },
    ]),
  );

beforeAll(async () => {
  node = await startNode({ args: ['--config-folder', mount] });
  store = openSqliteStore(dataPaths(node.dataDir).configDb);
}, 120_000);

afterAll(async () => {
  await store?.close();
  await node?.stop();
  await vi.waitFor(() => rmdirSync(mount), { timeout: 10_000 });
});

test.each([true, false])(
  'shows each write of another process at once (stat first: %s)',
  async (statsFirst) => {
    const file = join(mount, folder, '100.conf');
    for (const text of ['memory: 64\n', 'memory: 1024\n', 'cores: 2\n']) {
      await setGuests([100], text);
      if (statsFirst) expect(statSync(file).size).toBe(text.length);
      expect(readFileSync(file, 'utf8')).toBe(text);
    }
    await setGuests([100], null);
    if (statsFirst) expect(() => statSync(file)).toThrow('ENOENT');
    expect(() => readFileSync(file)).toThrow('ENOENT');
    expect(readdirSync(join(mount, folder))).not.toContain('100.conf');
  },
);

test.each(['w', 'a', 'wx'])(
  'recreates a file with flag %s right after another process deleted it',
  async (flag) => {
    const file = join(mount, folder, '101.conf');
    await setGuests([101], 'memory: 64\n');
    expect(existsSync(file)).toBe(true);
    await setGuests([101], null);
    writeFileSync(file, 'cores: 2\n', { flag });
    expect(store.get(`${folder}/101.conf`)?.text).toBe('cores: 2\n');
  },
);

test('lists 1,000 guests with fewer than four requests each', async () => {
  await setGuests(
    Array.from({ length: 1000 }, (_, index) => 1000 + index),
    'memory: 64\n',
  );
  const daemon = await node.daemonPid();
  const children = readFileSync(`/proc/${daemon}/task/${daemon}/children`, 'utf8').split(' ').map(Number);
  const server = children.find((pid) => commandLine(pid).join().includes('config-files'));
  // The main thread writes one response for each request.
  const responses = () =>
    Number(/^syscw: (\d+)/m.exec(readFileSync(`/proc/${server}/task/${server}/io`, 'utf8'))?.[1]);
  const before = responses();
  const { stdout } = await run('ls', ['-lR', mount]);
  expect(stdout.match(/ 1\d{3}\.conf$/gm)).toHaveLength(1000);
  expect(responses() - before).toBeLessThan(4000);
});
