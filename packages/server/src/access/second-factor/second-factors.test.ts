import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TOTP, URI } from 'otpauth';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { createLogger } from '../../host/log.ts';
import { type DataPaths, dataPaths } from '../../host/paths.ts';
import {
  editAccess,
  readTfaConfig,
  readUserConfig,
  shadowCfg,
  tfaCfg,
  userCfg,
} from '../access-documents.ts';
import { type AccessService, createAccessService } from '../access-service.ts';
import { ensureTicketKeys } from '../auth/keys.ts';
import { changeUser, removeUser, setPassword } from '../users.ts';
import { totpLimit } from './second-factors.ts';

/** Test password. Its hash uses the lowest scrypt cost. */
const password = 'a cheap password';
const cheapHash = '$7$46..../....testsalt$b.9KAbruQKYGHWdBEgTB8pmDwURRsdmXwe8xhZwurdC';
const uri = new TOTP({ issuer: 'Ryokan', label: 'ann@pve' }).toString();
const client = { remote: '192.0.2.1', agent: 'test', host: 'ryokan.example:8006' };
const user = 'ann@pve';

let folder: string;
let paths: DataPaths;
let store: MemoryStore;
let access: AccessService;
let now: number;

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'ryokan-tfa-'));
  paths = dataPaths(folder);
  await ensureTicketKeys(paths);
});
afterAll(() => rmSync(folder, { recursive: true }));
beforeEach(async () => {
  store = new MemoryStore();
  now = Date.UTC(2030, 0, 1);
  await store.commit(
    [],
    [
      { path: userCfg, text: `user:${user}:1:0:::::\n` },
      { path: shadowCfg, text: `ann:${cheapHash}:\n` },
    ],
  );
  access = createAccessService({ store, paths, log: createLogger('test', 'silent'), clock: () => now });
});

const codeAt = (time: number) => (URI.parse(uri) as TOTP).generate({ timestamp: time });
const wrongCode = () => (codeAt(now) === '000000' ? '000001' : '000000');
const firstStep = () => access.login({ username: user, password }, client);
async function secondStep(answer: string, ticket?: string) {
  const challenge = ticket ?? (await firstStep()).ticket;
  return access.login({ username: user, password: answer, challenge }, client);
}
const addTotp = async () => {
  await access.factors.addTotp(user, uri, codeAt(now), 'phone', user);
  now += 60_000;
};
const refusedFor = (reason: RegExp) => ({
  code: 'unauthenticated',
  message: 'authentication failure',
  context: { reason: expect.stringMatching(reason) },
});

describe('TOTP', () => {
  it('asks for a code after the password and completes the login with it', async () => {
    await addTotp();
    const first = await firstStep();
    expect(first).toMatchObject({ username: user, NeedTFA: 1 });
    expect(first.cap).toBeUndefined();
    expect(first.ticket).toMatch(/^PVE:!tfa!%7B/);
    expect(() => access.authenticate({ ticket: first.ticket }, false)).toThrow('invalid PVE ticket');
    const login = await secondStep(`totp:${codeAt(now)}`, first.ticket);
    expect(login.cap).toBeDefined();
    expect(access.authenticate({ ticket: login.ticket }, false).user).toBe(user);
  });

  it('accepts codes within one time step, but each code and each challenge only once', async () => {
    await addTotp();
    const { ticket } = await firstStep();
    await secondStep(`totp:${codeAt(now - 30_000)}`, ticket);
    await expect(secondStep(`totp:${codeAt(now)}`, ticket)).rejects.toMatchObject(
      refusedFor(/answered already/),
    );
    await expect(secondStep(`totp:${codeAt(now - 30_000)}`)).rejects.toMatchObject(
      refusedFor(/used already/),
    );
    await secondStep(`totp:${codeAt(now + 30_000)}`);
    // Once a later code has been used, earlier codes are invalid.
    await expect(secondStep(`totp:${codeAt(now)}`)).rejects.toMatchObject(refusedFor(/used already/));
    now += 10 * 60_000;
    await expect(secondStep(`totp:${codeAt(now - 90_000)}`)).rejects.toMatchObject(refusedFor(/wrong code/));
  });

  it('accepts only one of two concurrent logins with the same code', async () => {
    await addTotp();
    const answer = `totp:${codeAt(now)}`;
    const results = await Promise.allSettled([secondStep(answer), secondStep(answer)]);
    expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  });

  it('locks after repeated wrong codes until a recovery key is used', async () => {
    await addTotp();
    const [key = '', second = ''] = await access.factors.addRecovery(user, user);
    for (let i = 0; i < totpLimit; i++) await expect(secondStep(`totp:${wrongCode()}`)).rejects.toThrow();
    await expect(secondStep(`totp:${codeAt(now)}`)).rejects.toMatchObject(refusedFor(/locked/));
    expect(readTfaConfig(store).users[user]?.['totp-locked']).toBe(true);
    await secondStep(`recovery:${key}`);
    await secondStep(`totp:${codeAt(now)}`);
    await expect(secondStep(`recovery:${key}`)).rejects.toMatchObject(refusedFor(/wrong or used/));
    await secondStep(`recovery:${second.toUpperCase()}`);
  });

  it("lets an administrator unlock a user's locked TOTP", async () => {
    await addTotp();
    expect(await access.factors.unlock(user, 'root@pam')).toBe(false);
    for (let i = 0; i < totpLimit; i++) await expect(secondStep(`totp:${wrongCode()}`)).rejects.toThrow();
    expect(await access.factors.unlock(user, 'root@pam')).toBe(true);
    await secondStep(`totp:${codeAt(now)}`);
  });

  it('accepts the code together with the password, as older clients send it', async () => {
    await addTotp();
    const login = await access.login({ username: user, password, otp: codeAt(now) }, client);
    expect(login.NeedTFA).toBeUndefined();
    await expect(
      access.login({ username: user, password: 'wrong password', otp: codeAt(now + 30_000) }, client),
    ).rejects.toThrow('authentication failure');
  });

  it.each([
    ['otpauth://hotp/x?secret=JBSWY3DPEHPK3PXPJBSWY3DP&counter=1', /HOTP/],
    ['otpauth://totp/x?secret=JBSWY3DP', /at least 10 bytes/],
    ['otpauth://totp/x?secret=JBSWY3DPEHPK3PXPJBSWY3DP&digits=4', /6 to 8 digits/],
    ['https://example.org/', /otpauth URI/],
  ])('rejects %s as a key', async (invalidUri, reason) => {
    await expect(access.factors.addTotp(user, invalidUri, '123456', '', user)).rejects.toMatchObject({
      errors: { totp: expect.stringMatching(reason) },
    });
  });

  it('does not add a key without a valid current code', async () => {
    await expect(access.factors.addTotp(user, uri, wrongCode(), '', user)).rejects.toThrow();
    expect(store.get(tfaCfg)).toBeUndefined();
    expect((await firstStep()).NeedTFA).toBeUndefined();
  });
});

describe('priv/tfa.cfg', () => {
  it('uses the Proxmox VE format and sets the marker in user.cfg', async () => {
    await addTotp();
    await access.factors.addRecovery(user, user);
    const { users } = JSON.parse(store.get(tfaCfg)?.text ?? '');
    expect(users[user].totp).toEqual([
      {
        id: expect.stringMatching(/^[0-9a-f-]{36}$/),
        description: 'phone',
        created: Date.UTC(2030, 0, 1) / 1000,
        entry: { totp: uri, 'last-count': Date.UTC(2030, 0, 1) / 30_000 },
      },
    ]);
    expect(users[user].recovery).toEqual({
      secret: expect.stringMatching(/^[0-9a-f]{16}$/),
      entries: Array.from({ length: 10 }, () => expect.stringMatching(/^[0-9a-f]{64}$/)),
      created: now / 1000,
    });
    expect(readUserConfig(store).users.get(user)?.keys).toBe('x');
  });

  it('preserves unknown fields and accepts TOTP keys that were never used', async () => {
    const yubico = [{ id: 'y', description: 'old', created: 1, entry: 'abc' }];
    const totp = [{ id: 't', description: 'phone', created: 1, entry: uri }];
    const known = { users: { [user]: { totp, yubico } }, webauthn: { rp: 'x' } };
    await store.commit([], [{ path: tfaCfg, text: JSON.stringify(known) }]);
    await secondStep(`totp:${codeAt(now)}`);
    const after = JSON.parse(store.get(tfaCfg)?.text ?? '');
    expect(after.webauthn).toEqual({ rp: 'x' });
    expect(after.users[user].yubico).toEqual(yubico);
    await access.factors.remove(user, 't', user);
    // The remaining yubico factor is unsupported, but it must still block a password-only login.
    await expect(secondStep('yubico:whatever')).rejects.toMatchObject(refusedFor(/not supported/));
  });

  it('rejects logins when the file is corrupt', async () => {
    await store.commit([], [{ path: tfaCfg, text: '{"users":' }]);
    await expect(firstStep()).rejects.toThrow(/priv\/tfa\.cfg is damaged.*command line/);
  });

  it('deletes the factors of a removed user', async () => {
    await addTotp();
    await removeUser(store, user, 'root@pam');
    expect(store.get(tfaCfg)?.text ?? '').toBe('');
  });

  it('requires no second factor when all factors are disabled or removed', async () => {
    await addTotp();
    const id = readTfaConfig(store).users[user]?.totp?.[0]?.id ?? '';
    await access.factors.change(user, id, { enable: false }, user);
    expect((await firstStep()).NeedTFA).toBeUndefined();
    await access.factors.change(user, id, { enable: true }, user);
    expect((await firstStep()).NeedTFA).toBe(1);
    await access.factors.remove(user, id, user);
    expect((await firstStep()).NeedTFA).toBeUndefined();
    expect(readUserConfig(store).users.get(user)?.keys).toBe('');
  });

  it('rejects a user who is marked as having factors but has none', async () => {
    await changeUser(store, user, { keys: 'x' }, 'root@pam');
    await expect(firstStep()).rejects.toMatchObject(refusedFor(/priv\/tfa\.cfg has none/));
  });
});

describe('sessions', () => {
  const isLoggedIn = (ticket: string) => {
    try {
      return access.authenticate({ ticket }, false).user === user;
    } catch {
      return false;
    }
  };

  it('revokes original and renewed tickets when the password changes', { timeout: 60_000 }, async () => {
    const first = await firstStep();
    const renewed = await access.login({ username: user, password: first.ticket }, client);
    expect([first, renewed].map(({ ticket }) => isLoggedIn(ticket))).toEqual([true, true]);
    await setPassword(store, user, 'another password', 'root@pam');
    expect([first, renewed].map(({ ticket }) => isLoggedIn(ticket))).toEqual([false, false]);
    await expect(access.login({ username: user, password: renewed.ticket }, client)).rejects.toThrow();
    expect(
      isLoggedIn((await access.login({ username: user, password: 'another password' }, client)).ticket),
    ).toBe(true);
  });

  it('keeps old tickets invalid after the user is re-enabled or recreated', async () => {
    const { ticket } = await firstStep();
    await changeUser(store, user, { enable: false }, 'root@pam');
    await changeUser(store, user, { enable: true }, 'root@pam');
    expect(isLoggedIn(ticket)).toBe(false);
    const again = await firstStep();
    await removeUser(store, user, 'root@pam');
    await editAccess(store, 'root@pam', ({ config, shadow }) => {
      const entry = readUserConfig(store).users.get('root@pam');
      if (entry) config.users.set(user, { ...entry, tokens: new Map() });
      shadow.set('ann', cheapHash);
    });
    expect(isLoggedIn(again.ticket)).toBe(false);
    expect(isLoggedIn((await firstStep()).ticket)).toBe(true);
  });

  it('ends one session without affecting the others', async () => {
    const [endedLogin, other] = [await firstStep(), await firstStep()];
    const { session = '' } = access.authenticate({ ticket: endedLogin.ticket }, false);
    await access.sessions.end(session, user);
    expect([endedLogin, other].map(({ ticket }) => isLoggedIn(ticket))).toEqual([false, true]);
  });

  it('lists sessions with address, user agent and second factor, even after a restart', async () => {
    const options = { store, paths, log: createLogger('test', 'silent'), clock: () => now };
    const sessionFile = join(folder, 'sessions.db');
    const first = createAccessService({ ...options, sessionFile });
    await first.login({ username: user, password }, { ...client, agent: 'a\u001b[31m browser' });
    now += 5000;
    await addTotp();
    const [key = ''] = await first.factors.addRecovery(user, user);
    const { ticket } = await first.login({ username: user, password }, client);
    await first.login({ username: user, password: `recovery:${key}`, challenge: ticket }, client);
    const rows = first.sessions.list();
    expect(rows).toMatchObject([
      { user, remote: '192.0.2.1', agent: 'test', factor: 'recovery', created: now / 1000 },
      { user, remote: '192.0.2.1', agent: 'a [31m browser', factor: '' },
    ]);
    first.close();
    const second = createAccessService({ ...options, sessionFile });
    expect(second.sessions.list()).toEqual(rows);
    await second.sessions.end(rows[0]?.id ?? '', user);
    expect(second.sessions.list()).toEqual(rows.slice(1));
    now += 2 * 3600_000;
    expect(second.sessions.list()).toEqual([]);
    second.close();
  });
});
