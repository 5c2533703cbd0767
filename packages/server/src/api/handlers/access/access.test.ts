import * as methods from '@ryokan/api/methods/access/access.ts';
import { describe, expect, it } from 'vitest';
import { testServices } from '../../../node/testing/services.ts';
import { Dispatcher } from '../../dispatcher.ts';
import {
  access,
  ann,
  call,
  grant,
  password,
  root,
  services,
  table,
  useAccessApi,
} from './testing/access-testbed.ts';

useAccessApi();

describe('unauthenticated calls', () => {
  it('are rate-limited per address without affecting authenticated calls', async () => {
    const dispatcher = new Dispatcher(
      table,
      testServices({
        ...services,
        settings: { node: 'n1' },
      }),
    );
    const request = (remote: string, path: string, cookie = '') => {
      const head = { method: 'GET', url: `/api2/json${path}`, remote, cookie };
      return dispatcher.dispatch(head, Buffer.alloc(0), { signal: new AbortController().signal });
    };
    const many = (path: string) => Promise.all(Array.from({ length: 200 }, () => request('192.0.2.9', path)));
    const replies = [...(await many('/access/domains')), ...(await many('/access/users'))];
    const count = (status: number) => replies.filter((reply) => reply.status === status).length;
    expect([count(200), count(401) >= 100, count(429) > 50]).toEqual([200, true, true]);
    const refused = replies.find(({ status }) => status === 429);
    expect(refused).toMatchObject({ retryAfter: 1, delayed: false });
    expect(JSON.parse(String(refused?.body))).toMatchObject({ code: 'too-many' });
    const { ticket } = access.loginVouched('ann@pve');
    const cookie = `PVEAuthCookie=${encodeURIComponent(ticket)}`;
    expect((await request('192.0.2.9', '/access/users', cookie)).status).toBe(200);
    expect((await request('192.0.2.10', '/access/domains')).status).toBe(200);
  });
});

describe('form submissions', () => {
  it('clear a field when its value is an empty string', async () => {
    const empty = { firstname: '', lastname: '', email: '', groups: '', comment: '' };
    await root(methods.userUpdate, { userid: 'ann@pve', ...empty, enable: true, expire: 0 });
    expect(await root(methods.userRead, { userid: 'ann@pve' })).toMatchObject({ enable: 1, groups: [] });
    expect(await root(methods.userRead, { userid: 'ann@pve' })).not.toHaveProperty('comment');
    await root(methods.roleCreate, { roleid: 'none', privs: '' });
    await root(methods.roleUpdate, { roleid: 'none', privs: 'VM.Audit' });
    await root(methods.roleUpdate, { roleid: 'none', privs: '' });
    expect(await root(methods.roleRead, { roleid: 'none' })).toEqual({});
  });
});

describe('/access', () => {
  it('has a handler for every declared method', () => {
    const declared = Object.values(methods).map((method) => method.id);
    expect(declared.filter((id) => !table.get(id))).toEqual([]);
    expect(declared.length).toBeGreaterThan(30);
  });

  it('lists its subdirectories', async () => {
    expect(await ann(methods.accessIndex)).toContainEqual({ subdir: 'users' });
  });
});

describe('/access/ticket', () => {
  const login = (raw: Record<string, unknown>) => call('', methods.accessLogin, { password, ...raw });

  it('accepts the realm as part of the user name or as a separate parameter', async () => {
    for (const raw of [{ username: 'ann@pve' }, { username: 'ann', realm: 'pve', 'new-format': 1 }]) {
      expect(await login(raw)).toMatchObject({
        username: 'ann@pve',
        ticket: expect.stringMatching(/^PVE:ann@pve:[0-9A-F]{8}::/),
        CSRFPreventionToken: expect.stringMatching(/^[0-9A-F]{8}:/),
        cap: { vms: {}, dc: {} },
      });
    }
    expect(await call('', methods.accessTicketPage)).toBeNull();
  });

  it('verifies `path` and `privs` without issuing a ticket', async () => {
    await grant('/vms', 'PVEVMUser');
    const username = 'ann@pve';
    expect(await login({ username, path: '/vms/100', privs: 'VM.Audit,VM.Console' })).toEqual({ username });
    await expect(login({ username, path: '/vms/100', privs: 'VM.Audit,VM.Clone' })).rejects.toThrow(
      'Permission check failed (/vms/100, VM.Clone)',
    );
    await expect(login({ username, path: '/vms/100' })).rejects.toMatchObject({
      errors: { privs: "missing property required by 'path'" },
    });
  });

  it('rejects a wrong password with the standard error message', async () => {
    await expect(login({ username: 'ann@pve', password: 'no' })).rejects.toMatchObject({
      code: 'unauthenticated',
      message: 'authentication failure',
    });
  });

  it('verifies console tickets without consuming them', async () => {
    await grant('/vms/100', 'PVEVMUser');
    const vncticket = access.consoleTicket('ann@pve', '/vms/100', 5900);
    const raw = { authid: 'ann@pve', path: '/vms/100', privs: 'VM.Console', port: 5900, vncticket };
    expect(await call('', methods.accessCheckConsoleTicket, raw)).toBeNull();
    expect(await call('', methods.accessCheckConsoleTicket, raw)).toBeNull();
    await expect(call('', methods.accessCheckConsoleTicket, { ...raw, port: 5901 })).rejects.toThrow(
      'invalid PVEVNC ticket',
    );
    await expect(call('', methods.accessCheckConsoleTicket, { ...raw, privs: 'VM.Clone' })).rejects.toThrow(
      'Permission check failed (/vms/100, VM.Clone)',
    );
    expect(access.checkConsoleTicket(vncticket, 'ann@pve', '/vms/100', 5900)).toBe(true);
  });
});

describe('/access/password', { timeout: 60_000 }, () => {
  const change = (user: string, userid: string, confirmation?: string) =>
    call(user, methods.accessPassword, {
      userid,
      password: 'a new password',
      ...(confirmation === undefined ? {} : { 'confirmation-password': confirmation }),
    });

  it("requires the current password to change the caller's own password", async () => {
    await expect(change('ann@pve', 'ann@pve')).rejects.toMatchObject({ code: 'parameter' });
    await expect(change('ann@pve', 'ann@pve', 'wrong')).rejects.toMatchObject({
      code: 'parameter',
      errors: { 'confirmation-password': 'this is not your current password' },
    });
    await change('ann@pve', 'ann@pve', password);
    await access.login({ username: 'ann@pve', password: 'a new password' });
  });

  it("requires realm and user permissions to change another user's password, and root for PAM users", async () => {
    await root(methods.userCreate, { userid: 'bob@pve' });
    await root(methods.userCreate, { userid: 'bob@pam' });
    await expect(change('ann@pve', 'bob@pve', password)).rejects.toThrow('Permission check failed');
    await grant('/access', 'PVEUserAdmin');
    await change('ann@pve', 'bob@pve', password);
    await access.login({ username: 'bob@pve', password: 'a new password' });
    for (const other of ['bob@pam', 'root@pam']) {
      await expect(change('ann@pve', other, password)).rejects.toThrow(
        'Permission check failed (user != root@pam)',
      );
    }
    await expect(
      call('ann@pve', methods.userCreate, { userid: 'eve@pam', password: 'a new password' }),
    ).rejects.toThrow('only root@pam');
    await expect(change('root@pam', 'gone@pve')).rejects.toThrow("no such user ('gone@pve')");
  });
});
