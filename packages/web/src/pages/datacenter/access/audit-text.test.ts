import { allMethods } from '@ryokan/api/method.ts';
import '@ryokan/api/methods/index.ts';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { loadTexts, switchLanguage, translate } from '../../../i18n/index.ts';
import { allParts } from '../../../i18n/parts.ts';
import { describeCall, hasWord, rawCall, resultBadge } from './audit-text.ts';

beforeAll(async () => {
  vi.stubGlobal('document', { documentElement: {} });
  await switchLanguage('en');
  await loadTexts(allParts);
});
afterAll(() => vi.unstubAllGlobals());

test.each([
  ['POST', '/access/users', '/access/users', { userid: 'ann@pve' }, 'User ann@pve – Add'],
  [
    'DELETE',
    '/access/users/{userid}/token/{tokenid}',
    '/access/users/ann%40pve/token/ci',
    {},
    'User ann@pve › API token ci – Remove',
  ],
  ['PUT', '/access/acl', '/access/acl', { path: '/vms/100', delete: true }, 'Permission /vms/100 – Remove'],
  ['POST', '/cluster/backup', '/cluster/backup', { storage: 'local', id: 'daily' }, 'Backup job daily – Add'],
  ['POST', '/access/ticket', '/access/ticket', { username: 'ann' }, 'Log in'],
  [
    'PUT',
    '/nodes/{node}/lxc/{vmid}/config',
    '/nodes/pve1/lxc/100/config',
    { name: 'web' },
    'CT 100 › Configuration – Change',
  ],
  ['PUT', '/storage/{storage}', '/storage/backup', {}, 'Storage backup – Change'],
  [
    'POST',
    '/cluster/backup/{id}/run',
    '/cluster/backup/constructor/run',
    {},
    'Backup job constructor – Run now',
  ],
  ['GET', undefined, '/no/such/%', {}, 'Unknown request'],
  ['GET', '/cluster/nextid', '/cluster/nextid', {}, 'Datacenter – View'],
  ['GET', '/nodes/{node}/scan/nfs', '/nodes/pve1/scan/nfs', {}, 'Node pve1 – View'],
])('describes %s %s', (method, route, path, params, text) => {
  expect(describeCall({ method, path, params, ...(route ? { route } : {}) }).text).toBe(text);
});

test('describes a task that was refused, and so has no UPID', () => {
  const call = {
    method: 'POST',
    route: '/nodes/{node}/qemu/{vmid}/snapshot',
    path: '/nodes/pve1/qemu/100/snapshot',
  };
  const { text, details } = describeCall({
    ...call,
    'task-type': 'qmsnapshot',
    params: { snapname: 'before' },
  });
  expect(text).toMatch(/^VM 100 – /);
  expect(details).toBe('Snapshot: before');
});

test('has a word for each part of each call that changes something without a task', () => {
  const parts = allMethods()
    .filter(({ verb, task }) => verb !== 'GET' && !task)
    .flatMap(({ path }) => path.split('/'));
  expect([...new Set(parts)].filter((part) => /^\w/.test(part) && !hasWord(part))).toEqual([]);
});

test('shows the names of parameters only in the raw call', () => {
  const params = { path: '/vms/100', users: 'ann@pve', roles: 'PVEVMUser', propagate: true };
  const call = { method: 'PUT', route: '/access/acl', path: '/access/acl', params };
  expect(describeCall(call).details).toBe('User: ann@pve, Role: PVEVMUser');
  expect(rawCall(call)).toContain('propagate: true');
});

test('labels a task as started, because its outcome is not in the record', () => {
  const upid = 'UPID:pve1:00000001:00000001:00000001:qmstart:100:root@pam:';
  const { tone, label } = resultBadge({ result: 'ok', upid });
  expect([tone, translate(label)]).toEqual(['info', 'Started']);
  expect(resultBadge({ result: 'ok' }).tone).toBe('good');
  expect(resultBadge({ result: 'failed', upid }).tone).toBe('bad');
});
