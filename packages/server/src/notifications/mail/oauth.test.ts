/** Tests OAuth 2 against a mock token endpoint and a mock mail server. */
import { createHash } from 'node:crypto';
import { expect, onTestFinished, test, vi } from 'vitest';
import { notificationsCfg, requireSection, secretsOf } from '../config.ts';
import { notificationLoginsCheck } from '../health.ts';
import { httpReceiver, mailReceiver, notificationTestbed } from '../testing/notification-testbed.ts';
import { providers } from './oauth.ts';
import { completeLogin, loginUrl, renewRefreshToken } from './oauth-login.ts';

async function setUp(method: string, values: object = {}) {
  const [bed, mail, http] = await Promise.all([notificationTestbed(), mailReceiver(), httpReceiver()]);
  for (const provider of providers.values()) vi.spyOn(provider, 'tokenUrl').mockReturnValue(http.url);
  onTestFinished(() => void vi.restoreAllMocks());
  http.reply.body = '{"access_token":"access","refresh_token":"new-token"}';
  mail.replies.set('EHLO', '250-mail\r\n250 AUTH LOGIN XOAUTH2');
  await bed.add('smtp', 'office', {
    ...mail.values,
    mailto: ['it@example.com'],
    'auth-method': method,
    'oauth2-client-id': 'id',
    'oauth2-client-secret': 'hidden-secret',
    'oauth2-tenant-id': 'tenant',
    ...values,
  });
  const deliver = async () => {
    await bed.notify();
    await bed.flush();
    return (await bed.history())[0];
  };
  const lastGrant = () => Object.fromEntries(new URLSearchParams(http.received.at(-1)?.body));
  return { bed, mail, http, deliver, lastGrant };
}

test('exchanges the code of a login, and then sends with XOAUTH2', async () => {
  const { bed, mail, deliver, lastGrant } = await setUp('google-oauth2');
  const query = new URL(loginUrl(bed.store, 'office')).searchParams;
  await expect(
    completeLogin(bed.store, 'office', 'localhost/?error=access_denied', 'test'),
  ).rejects.toThrow();
  await completeLogin(bed.store, 'office', `localhost/?state=${query.get('state')}&code=4%2Fa`, 'test');
  const { code, code_verifier: verifier = '' } = lastGrant();
  expect([code, createHash('sha256').update(verifier).digest('base64url')]).toEqual([
    '4/a',
    query.get('code_challenge'),
  ]);
  expect(await deliver()).toMatchObject({ status: 'delivered' });
  expect(mail.lines).toContain(`AUTH XOAUTH2 ${btoa('user=node@example.com\x01auth=Bearer access\x01\x01')}`);
  expect(bed.store.get(notificationsCfg)?.text).not.toMatch(/hidden-secret|new-token/);
});

test('logs in to Microsoft as the application if there is no refresh token', async () => {
  const { deliver, lastGrant } = await setUp('microsoft-oauth2');
  expect(await deliver()).toMatchObject({ status: 'delivered' });
  expect(lastGrant().grant_type).toBe('client_credentials');
});

test('uses the refresh token of the last renewal', async () => {
  const { bed, deliver, lastGrant } = await setUp('microsoft-oauth2', { 'oauth2-refresh-token': 'old' });
  await renewRefreshToken(bed.store, 'office');
  await deliver();
  expect(lastGrant().refresh_token).toBe('new-token');
});

test.each([
  [401, 'failed'],
  [503, 'pending'],
])('after status %i of the provider, the delivery is %s and names no secret', async (code, status) => {
  const { http, deliver } = await setUp('microsoft-oauth2');
  Object.assign(http.reply, {
    status: code,
    body: '{"error":"invalid","error_description":"hidden-secret"}',
  });
  expect(await deliver()).toMatchObject({ status, error: expect.not.stringContaining('hidden-secret') });
});

test('requires the client secret again for another port', async () => {
  const { bed } = await setUp('microsoft-oauth2');
  await expect(
    bed.change('smtp', 'office', { port: (await mailReceiver()).values.port }),
  ).rejects.toMatchObject({ texts: { 'oauth2-client-secret': expect.anything() } });
});

test('discards the OAuth 2 secrets when the target changes to a password', async () => {
  const { bed } = await setUp('google-oauth2', { 'oauth2-refresh-token': 'old' });
  await bed.change('smtp', 'office', { password: 'word' }, ['auth-method']);
  expect(secretsOf(bed.store, requireSection(bed.store, 'smtp', 'office')).lines).toEqual([
    ['password', 'word'],
  ]);
});

test('reports an expired client secret before a delivery fails, until a login succeeds', async () => {
  const { bed, http } = await setUp('microsoft-oauth2');
  const check = notificationLoginsCheck(bed.store);
  const counts: number[] = [];
  for (const status of [503, 401, 503, 200]) {
    const body = status === 200 ? '{"access_token":"access"}' : '{"error":"invalid_client"}';
    Object.assign(http.reply, { status, body });
    counts.push((await check.run()).length);
  }
  expect(counts).toEqual([0, 1, 1, 0]);
});
