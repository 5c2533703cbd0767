/**
 * Tests behavior specific to the `dir` driver, including malformed image headers, ownership and modes, large
 * listings and leftover files.
 */
import { existsSync } from 'node:fs';
import {
  chmod,
  chown,
  link,
  mkdir,
  mkdtemp,
  readdir,
  readFile,
  rm,
  stat,
  symlink,
  truncate,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import * as users from '../../../host/process/users.ts';
import { testTask } from '../../../node/testing/services.ts';
import type { UndoArgs } from '../../../tasks/undo.ts';
import { isMountPoint } from '../../core/activation/mount-point.ts';
import type { StorageDriver } from '../../core/driver.ts';
import { readImageHeader } from '../../images/image-header.ts';
import { assertSelfContainedImage } from '../../images/untrusted-image.ts';
import { createDirDriver } from './dir.ts';

const MiB = 1024 * 1024;
let path: string;
let driver: StorageDriver;

const make = (properties: Record<string, string> = {}) =>
  createDirDriver(
    { storage: 'local', type: 'dir', properties: { path, ...properties } },
    { owner: { uid: 4711, gid: 4712 } },
  );

beforeEach(async () => {
  path = await mkdtemp(join(tmpdir(), 'ryokan-dirfiles-'));
  driver = make();
  await driver.activate();
});
afterEach(() => rm(path, { recursive: true }));

describe('files of a dir storage', () => {
  it.skipIf(process.getuid?.() !== 0).each([0o710, 0o740])(
    'opens an image folder with mode %i to the guest user, but not to others',
    async (mode) => {
      const kvmGroupId = 993;
      const group = vi.spyOn(users, 'guestGroupId').mockReturnValue(kvmGroupId);
      onTestFinished(() => group.mockRestore());
      const folder = join(path, 'images/100');
      await mkdir(folder, { recursive: true });
      await chmod(folder, mode);
      await driver.prepare?.(await driver.allocate({ vmid: 100, format: 'raw', size: MiB }));
      const found = await stat(folder);
      expect([found.uid, found.gid, found.mode & 0o777]).toEqual([0, kvmGroupId, mode | 0o010]);
    },
  );

  it.skipIf(process.getuid?.() !== 0).each([
    ['Proxmox VE', 0, 993],
    ['an earlier release', 4712, 993],
    ['the administrator', 50, 50],
  ])(
    "prepares a linked clone whose template's folder got its group from %s",
    async (_origin, gid, expected) => {
      const group = vi.spyOn(users, 'guestGroupId').mockReturnValue(993);
      onTestFinished(() => group.mockRestore());
      const base = await driver.makeBase(await driver.allocate({ vmid: 100, format: 'raw', size: MiB }));
      const folder = join(path, 'images/100');
      await chown(driver.path(base), 0, 0);
      await chown(folder, 0, gid);
      await chmod(folder, 0o750);
      await driver.prepare?.(await driver.linkedClone(base, 101));
      expect([(await stat(folder)).gid, (await stat(driver.path(base))).uid]).toEqual([expected, 4711]);
    },
  );

  it('assigns images to the guest user and denies access to other users', async () => {
    const image = await driver.allocate({ vmid: 100, format: 'qcow2', size: MiB });
    const stats = await stat(driver.path(image));
    expect([stats.uid, stats.gid, stats.mode & 0o777]).toEqual([4711, 4712, 0o600]);
    const base = await stat(driver.path(await driver.makeBase(image)));
    expect([base.uid, base.mode & 0o777]).toEqual([4711, 0o440]);
    const mode = async (name: string) => (await stat(join(path, name))).mode & 0o777;
    expect(await mode('images')).toBe(0o711);
    expect(await mode('images/100')).toBe(0o711);
    expect(await mode('template/iso')).toBe(0o755);
    expect(await mode('dump')).toBe(0o711);
  });

  it('registers the undo step before staging a file, so a killed task leaves no partial file', async () => {
    const source = join(path, 'received');
    await writeFile(source, 'content');
    const undos: [string, boolean][] = [];
    const undo = (_name: string, args: UndoArgs) => {
      undos.push([String(args.path), existsSync(String(args.path))]);
    };
    const task = testTask({ undo, signal: AbortSignal.timeout(10_000) });
    await driver.adopt('iso', 'debian.iso', source, task);
    expect(undos).toEqual([[expect.stringMatching(/template\/iso\/\.staging-/), false]]);
  });

  it('chowns root-owned images and their backing files to the guest user, but skips hard links', async () => {
    const [base, clone, other] = [
      '101/base-101-disk-0.qcow2',
      '102/vm-102-disk-0.qcow2',
      '103/vm-103-disk-0.raw',
    ];
    const images = join(path, 'images');
    for (const vmid of [101, 102, 103]) await mkdir(join(images, String(vmid)));
    await run('qemu-img', ['create', '-q', '-f', 'qcow2', join(images, base), '1M']);
    const backing = ['-F', 'qcow2', '-b', `../${base}`];
    await run('qemu-img', ['create', '-q', '-f', 'qcow2', ...backing, join(images, clone)]);
    await writeFile(join(path, 'secret'), 'secret');
    await link(join(path, 'secret'), join(images, other));
    for (const name of [`${base}/${clone}`, other]) await driver.prepare?.(name);
    const owners = [base, clone, other].map(async (name) => (await stat(join(images, name))).uid);
    expect(await Promise.all(owners)).toEqual([4711, 4711, 0]);
  });

  it('creates directories that guests can traverse regardless of the umask', async () => {
    const fresh = join(path, 'fresh');
    const before = process.umask(0o077);
    try {
      await createDirDriver(
        { storage: 'local', type: 'dir', properties: { path: fresh } },
        { owner: { uid: 4711, gid: 4712 } },
      ).activate();
    } finally {
      process.umask(before);
    }
    for (const name of ['template', 'template/iso', 'images']) {
      expect((await stat(join(fresh, name))).mode & 0o001, name).toBe(1);
    }
  });

  it('uses the directories configured in content-dirs', async () => {
    const moved = make({ 'content-dirs': 'iso=isos/all,images=disks' });
    await moved.activate();
    expect(moved.path('iso/x.iso')).toBe(join(path, 'isos/all/x.iso'));
    const image = await moved.allocate({ vmid: 100, format: 'raw', size: MiB });
    expect(moved.path(image)).toBe(join(path, 'disks/100/vm-100-disk-0.raw'));
  });

  it('preallocates images if the storage is configured to', async () => {
    const full = make({ preallocation: 'falloc' });
    const image = await full.allocate({ vmid: 100, format: 'raw', size: 4 * MiB });
    expect((await full.info(image)).used).toBe(4 * MiB);
    const meta = make({ preallocation: 'metadata' });
    const qcow2 = await meta.allocate({ vmid: 100, format: 'qcow2', size: 4 * MiB });
    expect((await meta.info(qcow2)).size).toBe(4 * MiB);
  });

  it('removes staging files that are more than a day old', async () => {
    await driver.allocate({ vmid: 100, format: 'raw', size: MiB });
    const folder = join(path, 'images/100');
    await writeFile(join(folder, '.staging-old.raw'), 'x');
    await writeFile(join(folder, '.staging-new.raw'), 'x');
    const dayBefore = new Date(Date.now() - 25 * 3600 * 1000);
    await utimes(join(folder, '.staging-old.raw'), dayBefore, dayBefore);
    expect(await driver.list()).toHaveLength(1);
    await driver.allocate({ vmid: 100, format: 'raw', size: MiB });
    expect((await readdir(folder)).filter((name) => name.startsWith('.'))).toEqual(['.staging-new.raw']);
  });

  it('does not list entries that are not volumes', async () => {
    await mkdir(join(path, 'images/100/sub.raw'), { recursive: true });
    await mkdir(join(path, 'images/not-a-vmid'));
    await mkdir(join(path, 'template/iso/folder.iso'));
    await run('mkfifo', [join(path, 'template/iso/pipe.iso')]);
    for (const name of ['images/100/notes.txt', 'images/stray.raw', 'template/iso/README', 'dump/x.log']) {
      await writeFile(join(path, name), 'x');
    }
    expect(await driver.list()).toEqual([]);
    await expect(driver.info('iso/pipe.iso')).rejects.toMatchObject({ code: 'forbidden' });
    await expect(driver.info('iso/folder.iso')).rejects.toMatchObject({ code: 'forbidden' });
  });

  it('ignores dangling and circular symlinks', async () => {
    await symlink('gone.iso', join(path, 'template/iso/dangling.iso'));
    await symlink('loop.iso', join(path, 'template/iso/loop.iso'));
    expect(await driver.list()).toEqual([]);
    await expect(driver.info('iso/dangling.iso')).rejects.toMatchObject({ code: 'not-found' });
  });

  it('fails to activate if the base path is missing and create-base-path is off', async () => {
    const strict = createDirDriver({
      storage: 'x1',
      type: 'dir',
      properties: { path: join(path, 'missing'), 'create-base-path': '0' },
    });
    await expect(strict.activate()).rejects.toThrow(/ENOENT/);
    expect(await readdir(path)).not.toContain('missing');
  });

  it('names the VM that has an image open', async () => {
    const image = await driver.allocate({ vmid: 100, format: 'qcow2', size: MiB });
    const controller = new AbortController();
    const args = '-S -m 32 -nodefaults -display none -name web,process=vm-100 -drive'.split(' ');
    const guest = run('qemu-system-x86_64', [...args, `if=virtio,format=qcow2,file=${driver.path(image)}`], {
      signal: controller.signal,
    }).catch(() => undefined);
    try {
      await expect
        .poll(
          () =>
            driver.snapshotCreate(image, `s${Date.now()}`).then(
              () => 'free',
              (e: Error) => e.message,
            ),
          { timeout: 30_000 },
        )
        .toMatch(/^the image is in use by VM 100 \(PID \d+\)\. Stop/);
      await expect(driver.resize(image, 2 * MiB)).rejects.toMatchObject({ code: 'state' });
      expect((await driver.info(image)).size).toBe(MiB);
      expect(Array.isArray(await driver.snapshotList(image))).toBe(true);
    } finally {
      controller.abort();
      await guest;
    }
  });

  it('lists a thousand images without running qemu-img for each', async () => {
    const first = await driver.allocate({ vmid: 100, format: 'qcow2', size: 8 * MiB });
    const head = (await readFile(driver.path(first))).subarray(0, 512);
    for (let vmid = 101; vmid < 111; vmid++) {
      await mkdir(join(path, `images/${vmid}`));
      const files = Array.from({ length: 100 }, (_, i) => `images/${vmid}/vm-${vmid}-disk-${i}.qcow2`);
      await Promise.all(files.map((file) => writeFile(join(path, file), head)));
    }
    const started = performance.now();
    const list = await driver.list();
    const took = performance.now() - started;
    expect(list).toHaveLength(1001);
    expect(list.every((image) => image.size === 8 * MiB)).toBe(true);
    // Running qemu-img for each image would take about 20 s.
    expect(took).toBeLessThan(8000);
  });

  it('tolerates images that are removed during a listing', async () => {
    const folder = join(path, 'images/100');
    await driver.allocate({ vmid: 100, format: 'qcow2', size: MiB });
    const head = (await readFile(join(folder, 'vm-100-disk-0.qcow2'))).subarray(0, 512);
    for (let round = 0; round < 20; round++) {
      const files = Array.from({ length: 30 }, (_, i) =>
        join(folder, `vm-100-disk-${round * 30 + i + 1}.qcow2`),
      );
      await Promise.all(files.map((file) => writeFile(file, head)));
      const [list] = await Promise.all([driver.list(), ...files.map((file) => rm(file))]);
      expect(list[0]?.name).toBe('100/vm-100-disk-0.qcow2');
    }
  });

  it('rereads the header of an image that has changed', async () => {
    const image = await driver.allocate({ vmid: 100, format: 'qcow2', size: MiB });
    expect((await driver.list())[0]?.size).toBe(MiB);
    await run('qemu-img', ['resize', '-q', '-f', 'qcow2', driver.path(image), '3M']);
    expect((await driver.list())[0]?.size).toBe(3 * MiB);
  });
});

describe('image headers', () => {
  const file = () => join(path, 'image');
  const header = (fields: { at: number; value: bigint; bytes: 4 | 8 }[] = []) => {
    const head = Buffer.alloc(65536);
    head.writeUInt32BE(0x514649fb, 0);
    head.writeUInt32BE(3, 4);
    head.writeUInt32BE(16, 20);
    head.writeBigUInt64BE(5n * BigInt(MiB), 24);
    head.writeUInt32BE(104, 100);
    for (const { at, value, bytes } of fields) {
      if (bytes === 4) head.writeUInt32BE(Number(value), at);
      else head.writeBigUInt64BE(value, at);
    }
    return head;
  };

  it.each([
    ['an empty file', Buffer.alloc(0)],
    ['a short file', Buffer.from('QFI')],
    ['other content', Buffer.alloc(65536, 'x')],
    ['an unknown version', header([{ at: 4, value: 9n, bytes: 4 }])],
    ['clusters too large', header([{ at: 20, value: 63n, bytes: 4 }])],
    ['a size beyond all numbers', header([{ at: 24, value: 2n ** 64n - 1n, bytes: 8 }])],
    [
      'a backing file far out',
      header([
        { at: 8, value: 2n ** 63n, bytes: 8 },
        { at: 16, value: 10n, bytes: 4 },
      ]),
    ],
    [
      'a backing name of 4 GiB',
      header([
        { at: 8, value: 112n, bytes: 8 },
        { at: 16, value: 2n ** 32n - 1n, bytes: 4 },
      ]),
    ],
    ['a backing name of no length', header([{ at: 8, value: 112n, bytes: 8 }])],
  ])('treats the header as unreadable for %s', async (_what, data) => {
    await writeFile(file(), data);
    expect(await readImageHeader(file(), 'qcow2')).toBeUndefined();
    await mkdir(join(path, 'images/100'));
    await writeFile(join(path, 'images/100/vm-100-disk-0.qcow2'), data);
    expect((await driver.list())[0]).toMatchObject({ name: '100/vm-100-disk-0.qcow2', size: 0 });
  });

  it('reports no parent if the backing file is outside the image directories', async () => {
    await mkdir(join(path, 'images/100'));
    const image = join(path, 'images/100/vm-100-disk-0.qcow2');
    for (const backing of [
      '/etc/passwd',
      '../../../etc/passwd',
      '../101/../102/base-102-disk-0.raw',
      'nbd:x:1',
    ]) {
      const data = header([
        { at: 8, value: 200n, bytes: 8 },
        { at: 16, value: BigInt(backing.length), bytes: 4 },
      ]);
      data.write(backing, 200);
      await writeFile(image, data);
      const [info] = await driver.list();
      expect(info).toMatchObject({ name: '100/vm-100-disk-0.qcow2', size: 5 * MiB });
      expect(info?.parent).toBeUndefined();
    }
  });

  it('reads the virtual size from a vmdk header', async () => {
    await run('qemu-img', ['create', '-q', '-f', 'vmdk', file(), '7M']);
    expect(await readImageHeader(file(), 'vmdk')).toEqual({ virtualSize: 7 * MiB });
  });
});

describe('imported images', () => {
  const image = (extension = 'qcow2') => join(path, `image.${extension}`);
  const create = (...args: string[]) => run('qemu-img', ['create', '-q', ...args]);
  const problem = (extension: string) =>
    assertSelfContainedImage(image(extension), extension).then(
      () => 'fine',
      (error: Error) => error.message,
    );

  it('accepts self-contained images', async () => {
    await create('-f', 'qcow2', image(), '4M');
    expect(await problem('qcow2')).toBe('fine');
    await create('-f', 'qcow2', '-o', 'compat=0.10', image(), '4M');
    expect(await problem('qcow2')).toBe('fine');
    for (const type of ['monolithicSparse', 'streamOptimized']) {
      await create('-f', 'vmdk', '-o', `subformat=${type}`, image('vmdk'), '4M');
      expect(await problem('vmdk')).toBe('fine');
    }
    await writeFile(image('raw'), 'anything');
    expect(await problem('raw')).toBe('fine');
  });

  it('rejects images that reference other files', async () => {
    const other = join(path, 'other');
    await create('-f', 'raw', other, '4M');
    await create('-f', 'qcow2', '-b', other, '-F', 'raw', image());
    expect(await problem('qcow2')).toMatch(/backing file/);
    await create('-f', 'qcow2', '-o', `data_file=${other},data_file_raw=on`, image(), '4M');
    expect(await problem('qcow2')).toMatch(/another file/);
    await create('-f', 'vmdk', join(path, 'parent.vmdk'), '4M');
    await create('-f', 'vmdk', '-b', join(path, 'parent.vmdk'), '-F', 'vmdk', image('vmdk'));
    expect(await problem('vmdk')).toMatch(/parent image/);
    await rm(image('vmdk'));
    await create('-f', 'vmdk', '-o', 'subformat=monolithicFlat', image('vmdk'), '4M');
    expect(await problem('vmdk')).toMatch(/descriptor of other files/);
    await create('-f', 'vmdk', image('vmdk'), '4M');
    await run('dd', ['if=/dev/zero', `of=${image('vmdk')}`, 'bs=1', 'seek=12', 'count=8', 'conv=notrunc']);
    expect(await problem('vmdk')).toMatch(/size is 0/);
  });

  it('rejects truncated images and invalid headers', async () => {
    await create('-f', 'qcow2', image(), '4M');
    await truncate(image(), 80);
    expect(await problem('qcow2')).toMatch(/cut off/);
    await truncate(image(), 0);
    expect(await problem('qcow2')).toMatch(/no valid header/);
    await writeFile(image('vmdk'), 'x');
    await chmod(image('vmdk'), 0o600);
    expect(await problem('vmdk')).toMatch(/no valid header/);
  });
});

it('detects mount points', async () => {
  expect(await isMountPoint('/proc')).toBe(true);
  expect(await isMountPoint(path)).toBe(false);
  expect(await isMountPoint(join(path, 'missing'))).toBe(false);
});
