/** The first login asks where alerts go, and ends with a test message that has arrived. */
import { existsSync } from 'node:fs';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  httpReceiver,
  mailReceiver,
} from '../../packages/server/src/notifications/testing/notification-testbed.ts';
import { accessibilityFindings, openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let browser: Browser;

beforeAll(async () => {
  node = await startNode();
  browser = await openBrowser();
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

const question = 'Where should alerts go?';
const hasSendmail = existsSync('/usr/sbin/sendmail');
const status = async () => (await node.admin()).get('/cluster/notifications/alerts');

test('does not ask a user who may not configure notifications', async () => {
  const admin = await node.admin();
  await admin.call('POST', '/access/users', { userid: 'ann@pve', password: 'long enough' });
  await admin.call('PUT', '/access/acl', { path: '/', roles: 'PVEAuditor', users: 'ann@pve' });
  const { page, problems } = await openPage(browser);
  await page.goto(node.url);
  await page.locator('#user').fill('ann');
  await page.locator('#password').fill('long enough');
  await page.locator('#realm').selectOption('pve');
  await page.locator('#user').press('Enter');
  await page.locator('.ry-overview').waitFor();
  expect(await page.getByText(question).count()).toBe(0);
  expect(problems).toEqual([]);
});

test.skipIf(hasSendmail)(
  'removes a target whose message has not arrived, and can be postponed, in Japanese',
  async () => {
    const chat = await httpReceiver();
    const { page, problems } = await openPage(browser, { locale: 'ja-JP' });
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    await logInByForm(page, node);
    await button('アラートを設定').waitFor();
    await screenshot(page, 'first-login/ja-1-question');
    await button('アラートを設定').click();
    await page.locator('#server').waitFor();
    await screenshot(page, 'first-login/ja-2-email');
    await page.locator('#type').selectOption('slack');
    await page.locator('#url').fill(`${chat.url}/hook`);
    await button('テストメッセージを送信').click();
    await button('はい、届きました').waitFor();
    await screenshot(page, 'first-login/ja-3-arrived');
    expect(chat.received[0]?.body).toContain('テスト');
    await button('いいえ、設定を変更します').click();
    expect(await page.locator('#url').inputValue()).toBe(`${chat.url}/hook`);
    expect(await status()).toEqual({ status: 'unreachable', targets: [] });
    await button('キャンセル').click();
    await button('1 週間後に再確認').click();
    await page.reload();
    await page.getByRole('link', { name: '通知先をテスト' }).waitFor();
    expect(await button('アラートを設定').count()).toBe(0);
    await page.getByRole('link', { name: '通知先をテスト' }).click();
    await button('アラートを設定').waitFor();
    await screenshot(page, 'first-login/ja-4-settings');
    expect(problems).toEqual([]);
  },
);

test.skipIf(hasSendmail)(
  'shows why an email was refused, and stops asking once one has arrived',
  async () => {
    const mail = await mailReceiver();
    mail.replies.set('typo@', '550 no such user');
    const { page } = await openPage(browser);
    const button = (name: string) => page.getByRole('button', { name, exact: true });
    await logInByForm(page, node);
    await button('Set up alerts').waitFor();
    await screenshot(page, 'first-login/en-1-question');
    expect(await accessibilityFindings(page)).toEqual([]);
    await button('Set up alerts').click();
    await page.locator('#mailto').fill('typo@example.com');
    await page.getByRole('textbox', { name: 'Mail server' }).fill(mail.values.server);
    await page.locator('#mode').selectOption('insecure');
    await page.locator('#port').fill(String(mail.values.port));
    await button('Send test message').click();
    await page.getByText('550 no such user').waitFor();
    await screenshot(page, 'first-login/en-2-refused');
    expect(await accessibilityFindings(page)).toEqual([]);
    await page.locator('#mailto').fill('it@example.com');
    await button('Send test message').click();
    await button('Yes, it has arrived').waitFor();
    await screenshot(page, 'first-login/en-3-arrived');
    expect(mail.lines).toEqual(
      expect.arrayContaining(['RCPT TO:<it@example.com>', 'Subject: Test notification']),
    );
    await button('Yes, it has arrived').click();
    await page.locator('.ry-alert-question').waitFor({ state: 'detached' });
    expect(await status()).toEqual({ status: 'confirmed', targets: ['email'] });
  },
);
