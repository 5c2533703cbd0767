/**
 * Tests that a restore reports lost attributes and ACLs.
 *
 * @module-tag safety
 */
import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { allAttributeOptions } from '../../../storage/copy/files/tar/options.ts';
import { unpackTemplate } from './unpack.ts';

test.each([
  ['ordinary attributes', ['setfattr', '-n', 'user.note', '-v', 'y'], 0],
  ['a file capability', ['setcap', 'cap_net_raw=ep'], 0],
  ['an ACL', ['setfacl', '-m', 'u:33:rw'], 0],
  ['security.NTACL', ['setfattr', '-n', 'security.NTACL', '-v', 'y'], 1],
  ['an ACL for an unmapped user', ['setfacl', '-m', 'u:70000:rw'], 1],
] as const)(
  'an unprivileged restore warns only if it loses something: %s',
  async (_name, [program, ...args], count) => {
    const folder = await mkdtemp('/tmp/ryokan-attributes-');
    onTestFinished(() => rm(folder, { recursive: true }));
    const [tree, root, archive] = [join(folder, 'tree'), join(folder, 'root'), join(folder, 'a.tar')];
    for (const path of [tree, root, join(tree, 'srv')]) await mkdir(path);
    await writeFile(join(tree, 'srv/file'), 'content', { mode: 0o444 });
    await symlink('missing', join(tree, 'link'));
    await run('mkfifo', [join(tree, 'fifo')]);
    await run('mknod', [join(tree, 'whiteout'), 'c', '0', '0']);
    await run(program, [...args, join(tree, 'srv/file')]);
    await run('tar', [...allAttributeOptions, '--numeric-owner', '-cf', archive, '-C', tree, '.']);
    const warnings: unknown[] = [];
    await unpackTemplate({
      archive,
      root,
      isBackup: true,
      ids: [{ container: 0, host: 100_000, count: 65_536 }],
      log: () => {},
      onIgnoredError: (line) => warnings.push(line),
    });
    expect(warnings).toHaveLength(count);
  },
);
