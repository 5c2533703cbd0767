import { expect, it } from 'vitest';
import { isGranted, isGrantedOnAll, mayUseBridge } from './privileges.ts';

const table = {
  '/vms': { 'VM.Audit': 1, 'VM.Console': 0 },
  '/vms/100': { 'VM.PowerMgmt': 0 },
} as const;

it.each([
  ['localnetwork/br0', 'SDN.Use', 'bridge', true],
  ['localnetwork/br0/20', 'SDN.Use', 'bridge', true],
  ['localnetwork/br0', 'SDN.Audit', 'bridge', false],
  ['localnetwork/br01', 'SDN.Use', 'bridge', false],
  ['lab', 'SDN.Use', 'vnet', true],
  ['lab', 'SDN.Use', 'bridge', false],
  ['localnetwork', 'SDN.Use', 'vnet', false],
])('on %s, %s allows the %s br0: %s', (path, privilege, type, isAllowed) => {
  expect(mayUseBridge({ [`/sdn/zones/${path}`]: { [privilege]: 1 } }, { iface: 'br0', type })).toBe(
    isAllowed,
  );
});

it('notices objects that NoAccess or a narrower role excludes from a wider permission', () => {
  const wide = { '/': { 'VM.Audit': 1 }, '/storage/?': {} } as const;
  expect(isGrantedOnAll(wide, '/vms', ['VM.Audit'])).toBe(true);
  expect(isGrantedOnAll({ ...wide, '/vms/?': {} }, '/vms', ['VM.Audit'])).toBe(false);
  expect(isGrantedOnAll(table, '/vms', ['VM.Audit'])).toBe(false);
});

it('uses the nearest ancestor path with an entry and inherits only propagating privileges', () => {
  expect(isGranted(table, '/vms/100', 'VM.PowerMgmt')).toBe(true);
  expect(isGranted(table, '/vms/100', 'VM.Audit')).toBe(false);
  expect(isGranted(table, '/vms/200', 'VM.Audit')).toBe(true);
  expect(isGranted(table, '/vms/200', 'VM.Console')).toBe(false);
  expect(isGranted(table, '/vms', 'VM.Console')).toBe(true);
  expect(isGranted(table, '/storage/local', 'Datastore.Audit')).toBe(false);
  expect(isGranted({ '/': { 'Sys.Audit': 1 } }, '/nodes/pve1', 'Sys.Audit')).toBe(true);
});
