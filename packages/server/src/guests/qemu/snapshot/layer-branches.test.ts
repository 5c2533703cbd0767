/** @module-tag safety */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import type { QemuBlockSource } from '../../../storage/core/block-layers.ts';
import { FileLayers } from '../../../storage/drivers/dir/dir-layers.ts';
import { LayerSnapshots } from '../../../storage/drivers/layer-snapshots.ts';
import { driveNodes, imageNodes } from '../command-line/devices/block.ts';
import { type ConfiguredDrive, configuredDrives } from '../command-line/drive-options.ts';
import { requireQemuConfig } from '../config.ts';
import { connectQmp } from '../qmp/client.ts';
import { liveLayers } from './layers.ts';

const config = requireQemuConfig({ scsi0: 'local:100/vm-100-disk-0.qcow2' }, 100);
const drive = configuredDrives(config)[0] as ConfiguredDrive;
const volumeOf = (source: QemuBlockSource) => ({ source, format: 'qcow2', directIo: false }) as const;

test.each([
  ['scsi0', ['side', 'fork', 'middle', 'bottom', 'leaf']],
  ['scsi0', ['fork', 'bottom', 'side', 'leaf', 'middle']],
  ['scsi0', ['leaf', 'side', 'bottom', 'fork', 'middle']],
  ['efidisk0', ['leaf', 'side', 'bottom', 'fork', 'middle']],
])('deletes branched snapshots of %s while QEMU runs, in the order %j', async (key, order) => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-branches-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const image = { name: 'disk', path: join(folder, 'vm-100-disk-0.qcow2') };
  const store = new FileLayers(undefined);
  const snapshots = new LayerSnapshots(store);
  const io = (path: string, commands: string[], ...options: string[]) =>
    run('qemu-io', [...options, '-f', 'qcow2', ...commands.flatMap((command) => ['-c', command]), path]);

  // Each state adds one block. The current state is based on `middle`, and `leaf` on `side`.
  const blocks = { bottom: [1], fork: [1, 2], side: [1, 2, 3], leaf: [1, 2, 3, 4], middle: [1, 2, 5] };
  await run('qemu-img', ['create', '-f', 'qcow2', image.path, '8M']);
  for (const [name, own] of Object.entries(blocks)) {
    if (name === 'middle') await snapshots.rollback(image, 'fork');
    await io(image.path, [`write -P ${own.at(-1)} ${own.at(-1)}M 64k`]);
    await snapshots.create(image, name);
  }

  const layered = snapshots.live(async () => image);
  const [, ...below] = await layered.chain(image.name);
  const volume = { ...volumeOf(store.source(image.path)), layers: below.map(({ source }) => source) };
  const { throttleGroup, root: filter } = driveNodes({ ...drive, key } as ConfiguredDrive, volume, 'none');
  // The EFI disk has a raw node in place of the throttle filter.
  const root =
    key === 'efidisk0' ? { 'node-name': `drive-${key}`, driver: 'raw', file: filter.file } : filter;
  const qemu = spawn('qemu-system-x86_64', [
    ...['-machine', 'pc', '-S', '-m', '16', '-nodefaults', '-display', 'none'],
    ...['-qmp', `unix:${join(folder, 'qmp')},server=on,wait=off`],
    ...['-object', `throttle-group,id=${throttleGroup?.id}`, '-blockdev', JSON.stringify(root)],
    ...['-device', `virtio-blk-pci,drive=drive-${key}`],
  ]);
  const exited = once(qemu, 'exit');
  onTestFinished(async () => {
    qemu.kill('SIGKILL');
    await exited;
  });
  const live = liveLayers({
    qmp: await vi.waitFor(() => connectQmp(join(folder, 'qmp')), { timeout: 20_000 }),
    key,
    volumePath: image.path,
    describe: (source, names) => imageNodes(drive, volumeOf(source), names, 'none'),
  });

  const expected = new Map(Object.entries(blocks).map(([name, own]) => [store.layerPath(image, name), own]));
  expected.set(image.path, blocks.middle);
  for (const name of order) {
    await layered.delete(image.name, name, live);
    expected.delete(store.layerPath(image, name));
    for (const [path, own] of expected) {
      const reads = [1, 2, 3, 4, 5].map((at) => `read -P ${own.includes(at) ? at : 0} ${at}M 64k`);
      await io(path, reads, '-r', '-U');
    }
  }
  expect(await snapshots.list(image)).toEqual([]);
});
