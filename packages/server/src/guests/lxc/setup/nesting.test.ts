import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { withExplicitFeatures } from '@ryokan/api/methods/guests/creation-defaults.ts';
import { expect, onTestFinished, test } from 'vitest';
import { withoutUid, withPortableMeta } from '../../core/identity.ts';
import { featuresOf, requireLxcConfig } from '../config.ts';
import { skipKernelUnits } from './kernel-units.ts';
import { needsDefaultNesting, nestingWarning } from './nesting.ts';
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
  expect(needsDefaultNesting(treeWith(), config())).toBe(true);
  expect(needsDefaultNesting(treeWith(), config({ features: 'keyctl=1' }))).toBe(true);
  expect(nestingWarning(treeWith(), config({ features: 'nesting=1' }), 100)).toBeUndefined();
});

test.each<[Record<string, string>, object]>([
  [{}, { nesting: true }],
  [{ features: 'keyctl=1' }, { keyctl: true, nesting: true }],
  [{ features: 'nesting=0' }, { nesting: false }],
  [{ unprivileged: '0' }, {}],
  [{ meta: 'ctime=1' }, {}],
])('a recorded default with %j results in the features %j', (values, expected) => {
  expect(featuresOf(config({ meta: 'nesting=1,ctime=1', ...values }))).toEqual(expected);
});

test('keeps nesting in a copy with a new identity, and in one for another cluster', () => {
  const stored = { unprivileged: '1', meta: 'nesting=1,ctime=1,uid=a' };
  expect(withoutUid(stored).meta).toBe('nesting=1,ctime=1');
  expect(withPortableMeta(withExplicitFeatures(stored))).toMatchObject({
    features: 'nesting=1',
    meta: 'ctime=1',
  });
});

test('only warns if nesting is explicitly off or the container is privileged', () => {
  for (const chosen of [config({ features: 'nesting=0' }), config({ unprivileged: '0' })]) {
    expect(needsDefaultNesting(treeWith(), chosen)).toBe(false);
    expect(String(nestingWarning(treeWith(), chosen, 100))).toContain('nesting=1');
  }
});

test('adds no nesting for another init system, an old systemd or an application', () => {
  expect(needsDefaultNesting(treeWith('/bin/busybox'), config())).toBe(false);
  expect(needsDefaultNesting(treeWith(undefined, '239'), config())).toBe(false);
  expect(needsDefaultNesting(treeWith(), config({ entrypoint: '/usr/sbin/nginx -g x' }))).toBe(false);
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
