/**
 * Tests a fleecing storage that stops responding during a backup. The guest must block for at most 45 s and
 * then continue, while the backup fails.
 *
 * @module-tag safety
 */
import { chmod, copyFile, mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../packages/server/src/host/process/exec.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { sleep, waitFor } from '../support/node/wait.ts';
import { qmp } from '../support/vm/qmp.ts';
import { inGuest, waitForSerialOutput, waitForTinyGuestBoot } from '../support/vm/serial-shell.ts';

let node: TestNode;
let admin: ApiSession;
let folder: string;
let mounted: string;
const vmid = 470;

beforeAll(async () => {
  const tiny = await buildTinyGuest(testCacheDir());
  node = await startNode({ name: 'silent1' });
  admin = await node.admin();
  folder = await mkdtemp('/var/tmp/ryokan-silent-');
  await chmod(folder, 0o755);
  mounted = join(folder, 'mounted');
  await mkdir(mounted);
  await run('truncate', ['--size', '200M', join(folder, 'disk')]);
  await run('mkfs.ext4', ['-q', join(folder, 'disk')]);
  await run('mount', ['-o', 'loop', join(folder, 'disk'), mounted]);
  await node.addStorage({ storage: 'scratch', type: 'dir', path: mounted, content: 'images' });
  const store = { storage: 'store', path: join(folder, 'store'), deduplicate: 1 };
  await node.addStorage({ type: 'dir', content: 'backup', ...store });
  const discs = join(node.dataDir, 'storage/template/iso');
  await mkdir(discs, { recursive: true });
  await copyFile(tiny.iso, join(discs, 'tiny.iso'));
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    memory: 128,
    serial0: 'socket',
    scsihw: 'virtio-scsi-pci',
    boot: 'order=ide2',
    ide2: 'local:iso/tiny.iso,media=cdrom',
    scsi0: 'local:0.0625,format=raw',
  });
  const disk = join(node.dataDir, `storage/images/${vmid}/vm-${vmid}-disk-0.raw`);
  await run('dd', ['if=/dev/urandom', `of=${disk}`, 'conv=notrunc', 'bs=1M', 'count=24']);
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  await waitForTinyGuestBoot(node.guestSocket(vmid, 'serial0'));
}, 600_000);
afterAll(async () => {
  await node?.stop();
  if (mounted) await run('umount', [mounted]);
  if (folder) await rm(folder, { recursive: true });
});

async function nodeNames(): Promise<string[]> {
  const nodes = await qmp(node.guestSocket(vmid, 'qmp'), 'query-named-block-nodes');
  return (nodes as { 'node-name': string }[]).map((blockNode) => blockNode['node-name']);
}

test.each(['store', 'local'])(
  'a backup to %s fails and the guest keeps running when the fleecing storage hangs',
  async (storage) => {
    const console = node.guestSocket(vmid, 'serial0');
    const options = { fleecing: 'storage=scratch', bwlimit: 2000 };
    const upid = await admin.call<string>('POST', `${node.path}/vzdump`, { vmid, storage, ...options });
    const isFleecing = async () => (await nodeNames()).includes('moment-scsi0');
    await waitFor(isFleecing, { timeout: 60, what: 'the disk held for the backup' });
    await run('fsfreeze', ['--freeze', mounted]);
    try {
      const send = 'dd if=/dev/zero of=/dev/sda bs=1M count=1 seek=8 conv=fsync; echo wr""itten\n';
      await waitForSerialOutput(console, /written/, { send, timeout: 120 });
      // By now the backup has to stop fleecing. Doing so while the storage is frozen would block QEMU, so
      // check that the guest stays responsive.
      for (let time = 0; time < 24; time += 3) {
        await sleep(3000);
        expect(await inGuest(console, 'echo alive')).toBe('alive');
      }
    } finally {
      await run('fsfreeze', ['--unfreeze', mounted]);
    }
    const { exitstatus, log } = await admin.waitForTask(upid, 60);
    expect(exitstatus).toMatch(/VM 470 could not be backed up/);
    expect(log.join('\n')).toContain('does not respond. The guest keeps running');
    expect(log.join('\n')).toContain("on storage 'scratch' could not hold what the guest overwrites");
    expect(await inGuest(console, 'echo alive')).toBe('alive');
    expect((await nodeNames()).filter((name) => /^(before|moment|scratch)/.test(name))).toEqual([]);
  },
  300_000,
);
