/** @module-tag safety */
import { mkdir, mkdtemp, readFile, realpath, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { deleteSubvolume, isSubvolume, renameNoReplace } from './btrfs.ts';

test('does not report a subvolume that cannot be read as missing', async () => {
  const folder = await mkdtemp('/tmp/ryokan-subvolume-');
  onTestFinished(() => rm(folder, { recursive: true }));
  await symlink('loop', join(folder, 'loop'));
  expect(await isSubvolume(join(folder, 'missing'))).toBe(false);
  await expect(isSubvolume(join(folder, 'loop/subvolume'))).rejects.toThrow(/ELOOP/);
});

test('deletes no other subvolume when it is given an ordinary directory', async () => {
  const folder = await realpath(await mkdtemp('/tmp/ryokan-subvolume-'));
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    await rm(folder, { recursive: true });
  });
  const copy = join(folder, 'vm-100-disk-0@copy');
  const program = `#!/bin/sh
echo "$*" >> ${folder}/calls
case "$2 $*" in
  list*) echo 'ID 257 gen 9 top level 5 path images/200/vm-200-disk-0' ;;
  delete*@copy) echo 'ERROR: Not a Btrfs subvolume: Invalid argument' >&2; exit 1 ;;
esac
`;
  await mkdir(copy);
  await writeFile(join(folder, 'btrfs'), program, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}:${process.env.PATH}`);
  await expect(deleteSubvolume(copy)).rejects.toThrow(/Not a Btrfs subvolume/);
  expect(await readFile(join(folder, 'calls'), 'utf8')).not.toContain('vm-200-disk-0');
});

test('reports a failed rename neither as done nor as a taken name', async () => {
  const folder = await mkdtemp('/tmp/ryokan-subvolume-');
  onTestFinished(() => rm(folder, { recursive: true }));
  await mkdir(join(folder, 'disk'));
  await expect(renameNoReplace(join(folder, 'missing'), join(folder, 'new'))).rejects.toThrow(/mv failed/);
  await expect(renameNoReplace(join(folder, 'disk'), join(folder, 'missing/new'))).rejects.toThrow(
    /mv failed/,
  );
});
