/**
 * Tests Web UI login: second factors (using Chromium's virtual authenticator) and the cookie that holds the
 * ticket.
 */

import { type TOTP, URI } from 'otpauth';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ticketOfOldLogin } from '../support/access/old-login.ts';
import { openBrowser, openPage, screenshot, type TestPage } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import { logIn } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

const password = 'the password of ann';

let node: TestNode;
let browser: Browser;
let ui: TestPage;
let page: Page;
/**
 * Base URL of the node. It uses `localhost` because WebAuthn binds security keys to a host name and does not
 * accept IP addresses.
 */
let baseUrl: string;

beforeAll(async () => {
  node = await startNode();
  const admin = await node.admin();
  await admin.call('POST', '/access/users', { userid: 'ann@pve', password });
  baseUrl = `https://localhost:${node.port}`;
  browser = await openBrowser();
  ui = await openPage(browser);
  page = ui.page;
  const devtools = await ui.context.newCDPSession(page);
  await devtools.send('WebAuthn.enable');
  await devtools.send('WebAuthn.addVirtualAuthenticator', {
    options: {
      protocol: 'ctap2',
      transport: 'usb',
      hasResidentKey: false,
      hasUserVerification: false,
      automaticPresenceSimulation: true,
    },
  });
});
afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

async function typePassword(): Promise<void> {
  await page.goto(`${baseUrl}/login`);
  await page.locator('#user').fill('ann');
  await page.locator('#password').fill(password);
  await page.locator('#realm').selectOption('pve');
  await page.locator('#user').press('Enter');
}
const waitForLogin = () => page.waitForURL('**/datacenter/**');
const dialog = () => page.getByRole('dialog');
async function logOut(tab = page): Promise<void> {
  await tab.getByRole('button', { name: /^Account/ }).click();
  await tab.getByRole('menuitem', { name: 'Log out' }).click();
  await tab.waitForURL('**/login**');
}

let key: TOTP;
let recovery: string[];

test('registers a security key and logs in with it after the password', async () => {
  await typePassword();
  await waitForLogin();
  await page.goto(`${baseUrl}/account/factors`);
  await page.getByRole('button', { name: 'Add security key' }).click();
  await dialog().getByLabel('Description').fill('blue key');
  await dialog().getByLabel('Your own password').fill(password);
  await dialog().getByRole('button', { name: 'Register key' }).click();
  await dialog().waitFor({ state: 'detached' });
  await page.getByRole('cell', { name: 'blue key', exact: true }).waitFor();
  await logOut();
  await typePassword();
  await page.getByRole('button', { name: 'Use security key' }).click();
  await waitForLogin();
});

test('adds an authenticator app using its secret and a code, and shows new recovery keys only once', async () => {
  await page.goto(`${baseUrl}/account/factors`);
  await page.getByRole('button', { name: 'Add authenticator app' }).click();
  await dialog().getByRole('img', { name: 'QR code' }).waitFor();
  await screenshot(page, 'account/add-totp');
  const secret = await dialog().locator('input[readonly]').inputValue();
  key = URI.parse(`otpauth://totp/x?secret=${secret}`) as TOTP;
  await dialog().getByLabel('Verification code').fill(key.generate());
  await dialog().getByLabel('Description').fill('my phone');
  await dialog().getByLabel('Your own password').fill(password);
  await dialog().getByRole('button', { name: 'Add', exact: true }).click();
  await dialog().waitFor({ state: 'detached' });
  await page.getByRole('cell', { name: 'my phone', exact: true }).waitFor();
  await page.getByRole('button', { name: 'Add recovery keys' }).click();
  await dialog().getByLabel('Your own password').fill(password);
  await dialog().getByRole('button', { name: 'Generate keys' }).click();
  await dialog().getByRole('listitem').nth(9).waitFor();
  recovery = await dialog().getByRole('listitem').allInnerTexts();
  await screenshot(page, 'account/recovery');
  expect(recovery).toHaveLength(10);
  await dialog().getByRole('button', { name: 'I have saved the secret' }).click();
  await page.getByText('10 keys left').waitFor();
  await screenshot(page, 'account/factors');
  await logOut();
});

test('logs in with a TOTP code or a recovery key and rejects a wrong code', async () => {
  await typePassword();
  await page.getByRole('button', { name: 'Authenticator app' }).click();
  await page.locator('#second-factor').fill('000000');
  await page.locator('#second-factor').press('Enter');
  await page.getByText('The code is wrong').waitFor();
  await screenshot(page, 'account/second-step');
  // The current code may have been used up when the app was added. Use the next code, which is also accepted.
  await page.locator('#second-factor').fill(key.generate({ timestamp: Date.now() + 30_000 }));
  await page.locator('#second-factor').press('Enter');
  await waitForLogin();
  await logOut();
  await typePassword();
  await page.getByRole('button', { name: 'Recovery key' }).click();
  await page.locator('#second-factor').fill(recovery[0] ?? '');
  await page.locator('#second-factor').press('Enter');
  await waitForLogin();
});

test('lists sessions and ends the session on the server at logout', async () => {
  await page.goto(`${baseUrl}/account/sessions`);
  await page.getByText('Current session').waitFor();
  await screenshot(page, 'account/sessions');
  const admin = await node.admin();
  const listSessions = () => admin.get<Array<{ userid: string; tfa?: string }>>('/access/sessions');
  expect((await listSessions()).filter(({ userid }) => userid === 'ann@pve')).toMatchObject([
    { tfa: 'recovery' },
  ]);
  await logOut();
  expect((await listSessions()).filter(({ userid }) => userid === 'ann@pve')).toEqual([]);
  expect(ui.problems.filter((problem) => !/status of 40[13]/.test(problem))).toEqual([]);
});

test('keeps the ticket in an HttpOnly cookie and shares login, renewal and logout across tabs', async () => {
  const { page: first, context, problems } = await openPage(browser);
  await logInByForm(first, node);
  const cookie = async () => {
    const all = await context.cookies(node.url);
    return all.find(({ name }) => name === 'PVEAuthCookie');
  };
  const initialCookie = await cookie();
  expect(initialCookie).toMatchObject({
    httpOnly: true,
    secure: true,
    sameSite: 'Strict',
    path: '/',
    expires: -1,
  });
  expect(decodeURIComponent(initialCookie?.value ?? '')).toMatch(/^PVE:admin@pve:/);
  const readable = await first.evaluate<string>(
    'JSON.stringify([document.cookie, { ...localStorage }, { ...sessionStorage }])',
  );
  expect(readable).toContain('admin@pve');
  expect(readable).not.toMatch(/PVE:|PVEAuth/);

  const second = await context.newPage();
  await second.goto(`${node.url}/datacenter/users`);
  await second.getByText('ann@pve').first().waitFor();
  // Backdate the last renewal by an hour. Storage events fire only in other tabs, so this tab has to be
  // reloaded.
  await second.evaluate(`{
    const session = JSON.parse(localStorage.getItem('ryokan.session'));
    localStorage.setItem('ryokan.session', JSON.stringify({ ...session, renewed: session.renewed - 3_600_000 }));
  }`);
  await second.reload();
  await second.getByText('ann@pve').first().waitFor();
  const renewal = second.waitForResponse(
    (response) => response.request().method() === 'PUT' && response.url().endsWith('/sessions/current'),
  );
  await second.evaluate("document.dispatchEvent(new Event('visibilitychange'))");
  expect((await renewal).status()).toBe(200);
  await expect.poll(async () => (await cookie())?.value !== initialCookie?.value).toBe(true);
  expect(await cookie()).toMatchObject({ httpOnly: true, secure: true, sameSite: 'Strict' });
  await second.goto(`${node.url}/datacenter/groups`);
  await second.getByRole('heading', { level: 1 }).waitFor();

  await first.bringToFront();
  await logOut(first);
  await second.waitForURL('**/login**');
  expect(await cookie()).toBeUndefined();
  expect(problems).toEqual([]);
  await context.close();
});

test('redirects to the login page when the session is revoked and allows a new login', async () => {
  const { page: sessionPage, context } = await openPage(browser);
  await logInByForm(sessionPage, node);
  const admin = await node.admin();
  const rows = await admin.get<Array<{ id: string; agent: string; current?: number }>>('/access/sessions');
  const ended = rows.find(({ agent, current }) => !current && agent.includes('Chrome'));
  await admin.call('DELETE', `/access/sessions/${ended?.id}`);
  await sessionPage.waitForURL('**/login**');
  await logInByForm(sessionPage, node);
  await sessionPage.reload();
  await sessionPage.getByRole('button', { name: /^Account/ }).waitFor();
  await context.close();
});

test('asks for the password before it creates a token after an old login, and offers to end it with the session', async () => {
  const { page: tab, context } = await openPage(browser);
  await logInByForm(tab, node);
  const [cookie] = await context.cookies();
  if (!cookie) throw new Error('the login has set no cookie');
  await context.addCookies([{ ...cookie, value: ticketOfOldLogin(node.dataDir, 'admin@pve').ticket }]);
  await tab.goto(new URL('/datacenter/users?part=tokens', tab.url()).href);
  await tab.getByRole('button', { name: 'Add API token' }).first().click();
  await tab.locator('#token-id').fill('late');
  await tab.getByRole('dialog').getByRole('button', { name: 'Add', exact: true }).click();
  await tab.locator('#login-again-password').fill(await node.adminPassword());
  await tab.locator('#login-again-password').press('Enter');
  await tab.getByText('admin@pve!late').first().waitFor({ state: 'attached' });
  await context.close();

  const { page: other, context: otherContext } = await openPage(browser);
  await logInByForm(other, node);
  await other.goto(new URL('/account/sessions', other.url()).href);
  await other
    .getByRole('row')
    .filter({ hasText: 'admin@pve' })
    .filter({ hasNotText: 'Current session' })
    .first()
    .getByRole('button')
    .click();
  await other.getByRole('menuitem', { name: 'End session' }).click();
  await other.getByRole('dialog').getByRole('button', { name: 'End session' }).click();
  await other.getByRole('dialog').waitFor({ state: 'detached' });
  expect(await (await node.admin()).get('/access/users/admin@pve/token')).toEqual([]);
  await otherContext.close();
});

test("ends all of a user's sessions, and removes their tokens on request", async () => {
  const admin = await node.admin();
  await admin.call('POST', '/access/users', { userid: 'eve@pve', password });
  const eve = await logIn(node.url, 'eve@pve', password);
  await logIn(node.url, 'eve@pve', password);
  await eve.call('POST', '/access/users/eve@pve/token/kept');
  const { page: tab, context } = await openPage(browser);
  await logInByForm(tab, node);
  await tab.goto(new URL('/account/sessions', tab.url()).href);
  const rows = tab.getByRole('row').filter({ hasText: 'eve@pve' });
  await rows.nth(1).getByRole('button').click();
  await tab.getByRole('menuitem', { name: 'End all sessions' }).click();
  await tab.locator('#user-tokens').check();
  await tab.getByRole('dialog').getByText('eve@pve!kept').first().waitFor();
  await tab.getByRole('dialog').getByRole('button', { name: 'End all sessions' }).click();
  await tab.getByRole('dialog').waitFor({ state: 'detached' });
  expect(await rows.count()).toBe(0);
  expect(await admin.get('/access/users/eve@pve/token')).toEqual([]);

  await tab.getByRole('row').filter({ hasText: 'Current session' }).getByRole('button').click();
  await tab.getByRole('menuitem', { name: 'End all sessions' }).click();
  await tab.getByRole('dialog').getByRole('button', { name: 'End all sessions' }).click();
  await tab.locator('input[type=password]').waitFor();
  await context.close();
});
