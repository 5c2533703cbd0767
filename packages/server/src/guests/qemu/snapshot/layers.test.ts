/** @module-tag safety */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { readImageHeader } from '../../../storage/images/image-header.ts';
import { connectQmp } from '../qmp/client.ts';
import { liveLayers } from './layers.ts';

let folder: string;
const path = (name: string) => join(folder, name);
const read = (name: string) =>
  run('qemu-io', ['-r', '-U', '-f', 'qcow2', '-c', 'read -P 7 0 1M', path(name)]);

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-layers-'));
  await run('qemu-img', ['create', '-f', 'qcow2', path('bottom'), '4M']);
  await run('qemu-img', ['create', '-f', 'qcow2', '-b', 'bottom', '-F', 'qcow2', path('middle')]);
  await run('qemu-io', ['-f', 'qcow2', '-c', 'write -P 7 0 1M', path('middle')]);
  await run('qemu-img', ['create', '-f', 'qcow2', '-b', 'middle', '-F', 'qcow2', path('top')]);
});
afterEach(() => rm(folder, { recursive: true }));

/** Opens the chain in a QEMU that has no machine. Every flush of the layer `unflushable` fails with EIO. */
async function openChain(unflushable?: string) {
  const file = (name: string) =>
    name === unflushable
      ? [
          ...['driver=blkdebug', 'image.driver=file', `image.filename=${path(name)}`],
          ...['inject-error.0.event=flush_to_os', 'inject-error.0.iotype=flush'],
        ]
      : ['driver=file', `filename=${path(name)}`];
  const layer = (name: string, prefix: string) =>
    ['driver=qcow2', `node-name=${name}`, ...file(name).map((option) => `file.${option}`)]
      .map((option) => prefix + option)
      .join(',');
  const layers = [layer('top', 'file.'), layer('middle', 'file.backing.'), 'file.backing.backing=bottom'];
  const qemu = spawn('qemu-system-x86_64', [
    ...['-machine', 'none', '-nodefaults', '-display', 'none'],
    ...['-qmp', `unix:${path('qmp')},server=on,wait=off`],
    ...['-object', 'throttle-group,id=limits'],
    // QEMU would pass the backing file name from the header to a nested blkdebug node, which rejects it.
    ...['-blockdev', `read-only=on,${layer('bottom', '')}`],
    ...['-drive', `if=none,driver=throttle,throttle-group=limits,node-name=drive-scsi0,${layers.join(',')}`],
  ]);
  const exited = once(qemu, 'exit');
  onTestFinished(async () => {
    qemu.kill('SIGKILL');
    await exited;
  });
  const qmp = await vi.waitFor(() => connectQmp(path('qmp')), { timeout: 20_000 });
  return liveLayers({ qmp, key: 'scsi0', volumePath: path('top'), describe: () => ({}) });
}

test('writes streamed data to the image before the removed layer may be deleted', async () => {
  await (await openChain()).stream(0, 'bottom');
  await rm(path('middle'));
  await expect(read('top')).resolves.toBeDefined();
});

test('writes committed data to the lower layer before that layer replaces the upper one', async () => {
  const replace = async () => {
    await read('bottom');
    throw new Error('the lower layer is complete');
  };
  const to = { driver: 'file', filename: path('middle') } as const;
  await expect((await openChain()).commit(1, 'middle', to, replace)).rejects.toThrow('is complete');
});

test('keeps the backing file of an image whose streamed data cannot be flushed', async () => {
  await expect((await openChain('top')).stream(0, 'bottom')).rejects.toThrow(/flushing.*Input\/output error/);
  expect((await readImageHeader(path('top'), 'qcow2'))?.backingFile).toBe('middle');
});

test('does not replace the upper layer if the committed data cannot be flushed', async () => {
  const replace = vi.fn(async () => {});
  const to = { driver: 'file', filename: path('middle') } as const;
  await expect((await openChain('bottom')).commit(1, 'middle', to, replace)).rejects.toThrow('flushing');
  expect(replace).not.toHaveBeenCalled();
});
