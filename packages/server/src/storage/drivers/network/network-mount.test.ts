import { mkdtemp, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NetworkMount } from './network-mount.ts';

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-mount-'));
});
afterEach(() => rm(folder, { recursive: true }));

const modeOf = async (path: string) => ((await stat(path)).mode & 0o777).toString(8);

test("creates the parents of a mount point so that QEMU can enter them despite the daemon's umask", async () => {
  const mount = new NetworkMount({
    storage: 'nas',
    source: 'nas:/export',
    point: join(folder, 'pve/nas'),
    isOwn: () => false,
    assertReachable: async () => {},
    attach: async () => {},
  });
  const umask = process.umask(0o027);
  await mount.mount().finally(() => process.umask(umask));
  await mount.unmount();
  expect([await modeOf(folder), await modeOf(join(folder, 'pve'))]).toEqual(['700', '755']);
});
