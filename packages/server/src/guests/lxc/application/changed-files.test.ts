import type { ChangedFilesPolicy } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { expect, it } from 'vitest';
import type { FileVersion } from '../../../storage/sources/oci/file-list.ts';
import { changedFiles } from './changed-files.ts';

type Files = Record<string, FileVersion>;
const file = (checksum: number, mtime: number): FileVersion => ({ kind: 'f', size: 1, mtime, checksum });
const folder: FileVersion = { kind: 'd', size: 0, mtime: 9 };
const link: FileVersion = { kind: 'l', size: 1, mtime: 1, checksum: 1 };

function compare(
  oldImage: Files | undefined,
  present: Files,
  newImage: Files,
  policy: ChangedFilesPolicy = 'merge',
) {
  const listOf = (files: Files) => new Map(Object.entries(files));
  const listed = Object.entries(present).map(
    ([path, version]) => [path, { ...version, checksum: undefined }] as const,
  );
  const lists = {
    present: new Map(listed),
    oldImage: oldImage && listOf(oldImage),
    newImage: listOf(newImage),
  };
  const checksumOf = (path: string) => present[path]?.checksum;
  const exists = (path: string) => path in present;
  return changedFiles(
    { ...lists, exists, mountPoints: ['mounted'], volumes: ['volume'], checksumOf },
    policy,
  );
}

it('keeps added files, and changed files that the new image has not changed', () => {
  const oldImage = { program: file(1, 1), conf: file(2, 1), touched: file(3, 1), removed: file(4, 1) };
  const present = {
    ...oldImage,
    conf: file(5, 9),
    touched: file(3, 9),
    data: folder,
    'data/row': file(6, 0),
  };
  const newImage = { program: file(7, 2), conf: file(2, 2), touched: file(8, 2) };
  expect(compare(oldImage, present, newImage)).toEqual({
    kept: ['conf', 'data', 'data/row'],
    deleted: [],
    left: [],
  });
});

it.each([
  ['merge', ['added'], ['conf', 'lib/own']],
  ['prefer-mine', ['conf', 'lib/own', 'added'], []],
  ['discard', [], ['conf', 'lib/own', 'added']],
] as const)('applies the policy %s to files that both sides have changed', (policy, kept, left) => {
  const present = { conf: file(2, 9), lib: folder, 'lib/own': file(4, 9), added: file(5, 9) };
  const newImage = { conf: file(3, 2), lib: link };
  expect(compare({ conf: file(1, 1), lib: folder }, present, newImage, policy)).toEqual({
    kept,
    deleted: [],
    left,
  });
});

it('skips generated files, and keeps logs and the files below a mount point without a conflict', () => {
  const paths = ['run/pid', 'a/__pycache__/b', 'etc/hosts', 'volume/a', 'var/log/a', 'mounted/a'];
  const all = (version: FileVersion) => Object.fromEntries(paths.map((path) => [path, version]));
  expect(compare({}, all(file(1, 9)), all(file(2, 2)))).toEqual({
    kept: ['var/log/a', 'mounted/a'],
    deleted: [],
    left: [],
  });
});

it('uses the times of the files if the container has no list of its image', () => {
  const present = { 'etc/hostname': file(0, 5), program: file(1, 1), row: file(2, 9), conf: file(3, 9) };
  expect(compare(undefined, present, { program: file(4, 2), conf: file(5, 2) })).toEqual({
    kept: ['row'],
    deleted: [],
    left: ['conf'],
  });
});

it.each([
  ['merge', ['same', 'setup/old', 'docs'], ['changed', 'setup/new']],
  ['prefer-image', ['same', 'setup/old', 'docs'], ['changed', 'setup/new']],
  ['prefer-mine', ['same', 'changed', 'setup', 'docs'], []],
  ['discard', [], ['same', 'changed', 'setup', 'setup/old', 'docs', 'docs/a', 'setup/new']],
] as const)('applies the policy %s to deleted files and folders', (policy, deleted, left) => {
  const one = file(1, 1);
  const oldImage = { same: one, changed: one, setup: folder, 'setup/old': one, docs: folder, 'docs/a': one };
  const newImage = { ...oldImage, changed: file(2, 2), 'setup/new': one, added: one };
  expect(compare({ ...oldImage, dropped: one }, {}, newImage, policy)).toEqual({ kept: [], deleted, left });
});

it('does not take the content of a volume, or of a folder that became a link, for deleted', () => {
  const one = file(1, 1);
  const image = {
    mounted: folder,
    'mounted/a': one,
    volume: folder,
    'volume/a': one,
    'dev/null': one,
    lib: folder,
    'lib/a': one,
  };
  expect(compare(image, { lib: link }, image, 'prefer-image')).toEqual({
    kept: [],
    deleted: [],
    left: ['lib'],
  });
});
