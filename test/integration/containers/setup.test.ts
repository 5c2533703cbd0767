/**
 * Tests the files that container setup writes into a root file system. Each golden file
 * test/fixtures/container-setup/<system>.txt contains every file that setup changes for that system. After an
 * intended change, regenerate the golden files with UPDATE_GOLDEN=1 and review the diff.
 */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import { systems } from '../../fixtures/container-setup/systems.ts';
import { readTree, treeChanges } from '../../support/containers/file-tree.ts';
import { base, createRootfs, root, setUp, text, useSetupRoot } from '../../support/containers/setup-root.ts';

useSetupRoot();

const goldenPath = (name: string) =>
  fileURLToPath(new URL(`../../fixtures/container-setup/${name}.txt`, import.meta.url));

describe('container setup', () => {
  it.each(Object.keys(systems))('matches the golden file for %s', async (name) => {
    await createRootfs(systems[name] ?? {});
    const before = await readTree(root, base);
    await setUp();
    const after = await readTree(root, base);
    const changes = treeChanges(before, after);
    if (process.env.UPDATE_GOLDEN) writeFileSync(goldenPath(name), changes);
    expect(existsSync(goldenPath(name)), `${name}.txt is missing: UPDATE_GOLDEN=1`).toBe(true);
    expect(changes).toBe(readFileSync(goldenPath(name), 'utf8'));
    // Setup is idempotent: the next start must not rewrite any file.
    const inodes = async () =>
      (await Promise.all([...after.keys()].map((path) => lstat(join(root, path))))).map((stats) => stats.ino);
    const files = await inodes();
    await setUp({}, { origin: undefined });
    expect(treeChanges(after, await readTree(root, base))).toBe('');
    expect(await inodes()).toEqual(files);
    // Removing the network devices also removes their files and stanzas.
    await setUp({ nets: [] }, { origin: undefined });
    const left = [...(await readTree(root, base))].filter(([path]) => !path.includes('hosts'));
    expect(left.map(([path, content]) => path + content).join('\n')).not.toMatch(
      /192\.0\.2\.10|198\.51\.100\.7/,
    );
  });
});

it('writes nothing to the store of NixOS', async () => {
  const stored = '/nix/store/abc-etc/etc/hosts';
  await createRootfs({ ...systems.nixos, '/etc/hosts': '-> /etc/static/hosts', [stored]: 'generated' });
  await setUp();
  expect(await text(stored)).toBe('generated');
});

it("removes a template's second definition of a network device", async () => {
  const path = '/etc/network/interfaces.d/setup';
  await createRootfs({
    ...systems.debian,
    [path]: 'auto eth0 tap0\niface eth0 inet dhcp\niface tap0 inet manual\n',
  });
  await setUp();
  expect(await text(path)).toBe('auto tap0\niface tap0 inet manual\n');
});
