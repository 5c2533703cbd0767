import { RyokanError } from '@ryokan/api/errors.ts';
import { allMethods, type Method } from '@ryokan/api/method.ts';
import '@ryokan/api/methods/index.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { beforeEach, expect, it } from 'vitest';
import type { AuditEvent } from '../access/audit/audit-record.ts';
import { AuditTrail, withoutSecrets } from './audit-trail.ts';

const key = Buffer.alloc(32, 7);
let events: AuditEvent[];
let trail: AuditTrail;
beforeEach(() => {
  events = [];
  trail = new AuditTrail((event) => events.push(event), key);
});

const methodOf = (id: string): Method => {
  const method = allMethods().find((candidate) => candidate.id === id);
  if (!method) throw new Error(`no method ${id}`);
  return method;
};
const head = (method: string, url: string) => ({ method, url, remote: '192.0.2.1', agent: 'curl' });
const remote = '192.0.2.1';

it('records a change with its parameters and does not repeat the path parameters', () => {
  const method = methodOf('access.groupUpdate');
  trail.record(head('PUT', '/api2/json/access/groups/ops?x=1'), remote, {
    user: 'ann@pve',
    session: 's',
    method,
    params: { groupid: 'ops', comment: 'see https://me:secret@example.org/', unknown: 'what is this' },
  });
  expect(events).toEqual([
    {
      user: 'ann@pve',
      from: remote,
      agent: 'curl',
      session: 's',
      method: 'PUT',
      path: '/access/groups/ops',
      operation: 'access.groupUpdate',
      params: { comment: 'see https://***@example.org/', unknown: '***' },
      result: 'ok',
    },
  ]);
});

it('records logins with the user name and refusal reason but never the password', () => {
  const method = methodOf('access.login');
  const login = { method, params: { username: 'ann', realm: 'pve', password: 'secret one', otp: '123456' } };
  trail.record(head('POST', '/api2/json/access/ticket'), remote, login);
  const error = new RyokanError('unauthenticated', 'authentication failure', {
    context: { reason: 'wrong password' },
  });
  trail.record(head('POST', '/api2/json/access/ticket'), remote, { ...login, error });
  trail.record(head('POST', '/api2/json/access/ticket'), remote, {
    method,
    params: { username: 'my secret password', password: 'x' },
    error,
  });
  expect(events.map(({ user, result, reason }) => ({ user, result, reason }))).toEqual([
    { user: 'ann@pve', result: 'ok', reason: undefined },
    { user: 'ann@pve', result: 'refused', reason: 'wrong password' },
    { user: '?', result: 'refused', reason: 'wrong password' },
  ]);
  expect(JSON.stringify(events)).not.toMatch(/secret one|123456|my secret password/);
});

it('records a read request only if it was refused and the caller was identified', () => {
  const method = methodOf('version');
  const forbidden = new RyokanError('forbidden', 'Permission check failed');
  trail.record(head('GET', '/api2/json/version'), remote, { user: 'ann@pve', method });
  trail.record(head('GET', '/api2/json/version'), remote, {
    method,
    error: new RyokanError('unauthenticated', 'No ticket'),
  });
  expect(events).toEqual([]);
  trail.record(head('GET', '/api2/json/version'), remote, { user: 'ann@pve', method, error: forbidden });
  expect(events).toMatchObject([{ result: 'refused', method: 'GET' }]);
});

it('does not record a premature confirmation, which the UI retries over a new connection', () => {
  const method = methodOf('nodes.firewall.keep');
  const keep = (text: Text) =>
    trail.record(head('PUT', '/api2/json/nodes/pve1/firewall/pending-change'), remote, {
      user: 'ann@pve',
      session: 's',
      method,
      params: {},
      error: new RyokanError('state', text),
    });
  keep(msg`[network.oldConnection] too old`);
  expect(events).toEqual([]);
  keep(msg`[network.noTrial] nothing to keep`);
  expect(events).toHaveLength(1);
});

it('rate-limits refusal records per address', () => {
  const error = new RyokanError('unauthenticated', 'No ticket');
  for (let i = 0; i < 100; i++) trail.record(head('POST', '/api2/json/nodes'), remote, { error });
  trail.record(head('POST', '/api2/json/nodes'), '192.0.2.9', { error });
  expect(events.filter(({ from }) => from === remote)).toHaveLength(30);
  expect(events.filter(({ from }) => from === '192.0.2.9')).toHaveLength(1);
});

it('truncates long values', () => {
  const { comment } =
    withoutSecrets(methodOf('access.groupUpdate'), { comment: 'x'.repeat(500_000) }, key) ?? {};
  expect(String(comment).length).toBeLessThan(250);
});

it('replaces confidential values with a stable digest', () => {
  const keep = (id: string, params: Record<string, unknown>) =>
    withoutSecrets(methodOf(id), params, key) ?? {};
  const { content } = keep('storage.snippet.write', { content: 'password: hidden' });
  expect(content).toMatch(/^digest [0-9a-f]{32} \(16 characters\)$/);
  expect(keep('storage.snippet.write', { content: 'password: hidden' }).content).toBe(content);
  expect(keep('storage.snippet.write', { content: 'password: Hidden' }).content).not.toBe(content);
  const { command } = keep('qemu.agent.exec', { command: ['passwd', 'hidden'] });
  expect(command).toMatch(/^digest /);
  const { url } = keep('storage.download', { url: 'https://example.org/12:aB3dE6gH9jK2/a.iso?token=hidden' });
  expect(url).toBe('https://example.org/***/a.iso?***');
});
