import { afterEach, expect, test, vi } from 'vitest';
import { decideSettings, pathsOf } from './node-settings.ts';

afterEach(() => vi.unstubAllEnvs());

test('prefers requested settings over stored ones, and stored ones over defaults', () => {
  const stored = { node: 'pve1', listen: '192.0.2.1', port: 8007, accelerator: 'tcg' };
  expect(decideSettings({}, stored)).toEqual({ node: 'pve1', listen: '192.0.2.1', port: 8007 });
  expect(decideSettings({ listen: '::1', port: '9000' }, stored)).toMatchObject({
    listen: '::1',
    port: 9000,
  });
  const fresh = decideSettings({}, undefined);
  expect(fresh.port).toBe(8006);
  expect(['::', '0.0.0.0']).toContain(fresh.listen);
  expect(fresh.node).toMatch(/^[a-zA-Z0-9-]+$/);
});

test.each(['', '-a', 'a-', 'a.b', 'a_b', 'ü', 'a'.repeat(64)])('rejects %j as a node name', (node) => {
  expect(() => decideSettings({ node }, undefined)).toThrow('no node name');
});

test('refuses to rename an existing node', () => {
  expect(() => decideSettings({ node: 'pve2' }, { node: 'pve1' })).toThrow("belongs to node 'pve1'");
});

test('takes the data directory from the option, then RYOKAN_DATA, then the default', () => {
  vi.stubEnv('RYOKAN_DATA', '');
  expect(pathsOf(undefined).root).toBe('/var/lib/ryokan');
  vi.stubEnv('RYOKAN_DATA', '/srv/one');
  expect(pathsOf(undefined).root).toBe('/srv/one');
  expect(pathsOf('/srv/other').root).toBe('/srv/other');
});
