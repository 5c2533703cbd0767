import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { imageNodes } from './command-line/devices/block.ts';
import { configuredDrives } from './command-line/drive-options.ts';
import { requireQemuConfig } from './config.ts';
import { hasIoUringHang, installedQemuVersion, ioUringSupport } from './qemu-facts.ts';

function releaseOf(version: string) {
  const [major = 0, minor = 0, micro = 0] = version.split('.').map(Number);
  return { major, minor, micro };
}

function asyncIoOf(
  options: string,
  support: Parameters<typeof imageNodes>[3],
  avoidIoUring?: 'always' | 'cached',
): string {
  const [drive] = configuredDrives(requireQemuConfig({ scsi0: `local:100/a.raw${options}` }, 100));
  const volume = { source: { driver: 'file', filename: '/a.raw' }, format: 'raw', avoidIoUring } as const;
  return (imageNodes(drive!, volume, { format: 'format', file: 'file' }, support).file as { aio: string })
    .aio;
}

test('knows the releases of QEMU that hang with io_uring', () => {
  const versions = ['7.2.22', '9.2.4', '10.0.6', '10.0.7', '10.0.13', '10.1.2', '10.1.3', '10.2.0', '11.0.0'];
  expect(versions.filter((version) => hasIoUringHang(releaseOf(version)))).toEqual([
    '7.2.22',
    '9.2.4',
    '10.0.6',
    '10.1.2',
  ]);
});

test('still uses io_uring on such a release if the disk asks for it', () => {
  expect(asyncIoOf(',aio=io_uring', 'on-request')).toBe('io_uring');
  expect(asyncIoOf('', 'on-request')).toBe('threads');
});

test.each([
  ['always', '', 'native'],
  ['always', ',cache=writeback', 'threads'],
  ['always', ',aio=io_uring', 'io_uring'],
  ['cached', '', 'io_uring'],
  ['cached', ',cache=writethrough', 'threads'],
] as const)("with avoidIoUring=%s, a disk with '%s' uses %s", (avoid, options, expected) => {
  expect(asyncIoOf(options, 'default', avoid)).toBe(expected);
});

test('the installed QEMU reads past the end of an image file in the default mode', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-aio-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const image = join(folder, 'short.raw');
  await writeFile(image, Buffer.alloc(1000, 1));
  const aio = asyncIoOf('', ioUringSupport(releaseOf(await installedQemuVersion(join(folder, 'version')))));
  const args = ['-f', 'raw', '-i', aio, '-t', 'writeback', '-c', 'read 0 1024', image];
  expect((await run('qemu-io', args, { timeout: 20_000 })).stdout).toContain('read 1024/1024 bytes');
}, 30_000);
