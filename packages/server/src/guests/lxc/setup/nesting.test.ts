import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { requireLxcConfig } from '../config.ts';
import { skipKernelUnits } from './kernel-units.ts';
import { defaultFeatures, nestingWarning } from './nesting.ts';
import { SetupFiles } from './setup-files.ts';
import { ContainerTree } from './tree.ts';

function treeWith(init = '../lib/systemd/systemd', version = '257.7-1.fc42'): ContainerTree {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-nesting-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const tree = new ContainerTree(root, []);
  tree.link('/usr/sbin/init', init);
  tree.link('/sbin', 'usr/sbin');
  tree.write(`/usr/lib/systemd/libsystemd-shared-${version}.so`, '');
  return tree;
}
const config = (values: Record<string, string> = {}) =>
  requireLxcConfig({ unprivileged: '1', ...values }, 100);

test('adds nesting for a current systemd and keeps the other features', () => {
  expect(defaultFeatures(treeWith(), config())).toBe('nesting=1');
  expect(defaultFeatures(treeWith(), config({ features: 'keyctl=1' }))).toBe('keyctl=1,nesting=1');
  expect(nestingWarning(treeWith(), config({ features: 'nesting=1' }), 100)).toBeUndefined();
});

test('only warns if nesting is explicitly off or the container is privileged', () => {
  for (const chosen of [config({ features: 'nesting=0' }), config({ unprivileged: '0' })]) {
    expect(defaultFeatures(treeWith(), chosen)).toBeUndefined();
    expect(String(nestingWarning(treeWith(), chosen, 100))).toContain('nesting=1');
  }
});

test('adds no nesting for another init system, an old systemd or an application', () => {
  expect(defaultFeatures(treeWith('/bin/busybox'), config())).toBeUndefined();
  expect(defaultFeatures(treeWith(undefined, '239'), config())).toBeUndefined();
  expect(defaultFeatures(treeWith(), config({ entrypoint: '/usr/sbin/nginx -g x' }))).toBeUndefined();
});

test('makes a new container skip the configfs mount, which fails even with nesting', () => {
  const tree = treeWith();
  tree.write('/usr/lib/systemd/system/sys-kernel-config.mount', '');
  const log = () => {};
  skipKernelUnits({
    files: new SetupFiles(tree, log),
    config: { hostname: 'a', nets: [] },
    ostype: 'debian',
    first: true,
    log,
  });
  expect(tree.read('/etc/systemd/system/sys-kernel-config.mount.d/unprivileged.conf')).toContain(
    '!private-users',
  );
});
