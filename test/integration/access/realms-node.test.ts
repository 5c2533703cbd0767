/**
 * Tests realms on a running node through the API, the CLI and scheduled syncs. Browser tests cover the realm
 * wizard and OpenID login.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type DirectoryServer,
  groups,
  readerDn,
  secret,
  slapdSkipReason,
  startDirectory,
  userDn,
  users,
} from '../../support/access/directory-server.ts';
import {
  clientId,
  clientKey,
  type OpenIdProvider,
  startOpenIdProvider,
} from '../../support/access/openid-provider.ts';
import {
  accessibilityFindings,
  openBrowser,
  openPage,
  type PageOptions,
  screenshot,
} from '../../support/browser/browser.ts';
import { chooseInMenu, logInByForm, pressInDialog } from '../../support/browser/web-ui.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { startNode, type TestNode } from '../../support/node/node.ts';
import { waitFor } from '../../support/node/wait.ts';

describe.skipIf(slapdSkipReason !== '')(
  `realms on a running node${slapdSkipReason ? ` (${slapdSkipReason})` : ''}`,
  () => {
    let directory: DirectoryServer;
    let provider: OpenIdProvider;
    let node: TestNode;
    let admin: ApiSession;
    let browser: Browser;
    let folder: string;

    beforeAll(async () => {
      folder = await mkdtemp(join(tmpdir(), 'ryn-realms-'));
      directory = await startDirectory([{ uid: 'ann', mail: 'ann@ryokan.test' }, { uid: 'bob' }], {
        staff: ['ann', 'bob'],
      });
      node = await startNode();
      admin = await node.admin();
      provider = await startOpenIdProvider(folder, [node.url]);
      browser = await openBrowser();
    }, 600_000);
    afterAll(async () => {
      await browser?.close();
      await provider?.stop();
      await node?.stop();
      await directory?.stop();
      await rm(folder, { recursive: true, force: true });
    });

    const ldap = () => ({
      type: 'ldap',
      server1: '127.0.0.1',
      port: directory.tlsPort,
      mode: 'ldaps',
      verify: true,
      capath: directory.ca,
      base_dn: users,
      group_dn: groups,
      user_attr: 'uid',
      bind_dn: readerDn,
      password: secret,
    });

    it('with check-connection, adds a realm only if the directory accepts the bind', async () => {
      const wrong = { ...ldap(), realm: 'corp', password: 'wrong', 'check-connection': true };
      const refused = await admin.request('POST', '/access/domains', wrong);
      expect(refused.status).toBe(500);
      expect(refused.reason).toContain('Check bind_dn and password');
      await admin.call('POST', '/access/domains', { ...ldap(), realm: 'corp', 'check-connection': true });
      const shown = await admin.get<Record<string, unknown>>('/access/domains/corp');
      expect(shown).toMatchObject({ type: 'ldap', port: directory.tlsPort, verify: 1 });
      expect(shown).not.toHaveProperty('password');
    });

    it('syncs a realm in a task and lets the synced users log in', async () => {
      const dry = await admin.run('POST', '/access/domains/corp/sync', { 'dry-run': true });
      expect(dry.log).toContain("create user 'ann@corp'");
      expect((await admin.request('GET', '/access/users/ann@corp')).status).toBe(500);
      await node.cli('pveum', 'realm', 'sync', 'corp', '--scope', 'both');
      expect(await admin.get('/access/groups/staff-corp')).toMatchObject({
        members: ['ann@corp', 'bob@corp'],
      });
      const ann = await logIn(node.url, 'ann@corp', 'ann-password');
      expect(await ann.get('/access/permissions')).toEqual({});
      ann.close();
      await expect(logIn(node.url, 'ann@corp', '')).rejects.toThrow('401');
      // The bind password must not appear in the task log or the daemon log.
      expect(dry.log.join('\n') + (await node.daemonLog())).not.toContain(secret);
    });

    it('adds, modifies, lists and deletes realms with pveum', async () => {
      const args = ['--type', 'openid', '--issuer-url', provider.issuer, '--client-id', clientId];
      await node.cli(
        'pveum',
        'realm',
        'add',
        'sso',
        ...args,
        '--client-key',
        clientKey,
        '--capath',
        provider.ca,
      );
      await node.cli('pveum', 'realm', 'modify', 'sso', '--autocreate', '1', '--comment', 'Company login');
      expect((await node.cli('pveum', 'realm', 'list')).stdout).toMatch(/sso .*openid .*Company login/);
      await node.cli('pveum', 'realm', 'add', 'gone', ...args);
      await node.cli('pveum', 'realm', 'delete', 'gone');
      expect((await node.cli('pveum', 'realm', 'list')).stdout).not.toContain('gone');
    });

    it('runs a sync job on its schedule', async () => {
      const jobs = '/cluster/jobs/realm-sync';
      await admin.call('POST', `${jobs}/hourly`, { realm: 'corp', schedule: 'hourly', scope: 'users' });
      expect(await admin.get(jobs)).toEqual([
        expect.objectContaining({ id: 'hourly', realm: 'corp', enabled: 1, 'next-run': expect.any(Number) }),
      ]);
      await directory.change((client) =>
        client.add(userDn('cyd'), { objectClass: 'inetOrgPerson', uid: 'cyd', cn: 'c', sn: 'c' }),
      );
      // Switch the job to run every minute, so the next run is at most 60 s away.
      await admin.call('PUT', `${jobs}/hourly`, { schedule: '*' });
      await waitFor(async () => (await admin.request('GET', '/access/users/cyd@corp')).status === 200, {
        timeout: 120,
        every: 500,
        what: 'the scheduled sync',
      });
      expect(await admin.get(`${jobs}/hourly`)).toMatchObject({ 'last-run': expect.any(Number) });
      await admin.call('DELETE', `${jobs}/hourly`);
      const next = await admin.get<{ timestamp: number; utc: string }[]>('/cluster/jobs/schedule-analyze', {
        schedule: '*-1-1 0:00',
        starttime: 1_767_225_600,
        iterations: 2,
      });
      expect(next).toHaveLength(2);
      expect(next[0]?.utc).toMatch(/^\w{3} \w{3} [ \d]\d \d\d:\d\d:\d\d 20\d\d$/);
    });

    const checkPage = async (page: Page, name: string) => {
      await page.waitForTimeout(500);
      await screenshot(page, `pages/realms-${name}`);
      expect(await accessibilityFindings(page)).toEqual([]);
    };

    it('adds, runs, edits and removes a sync job in the browser', async () => {
      const jobs = () => admin.get<Record<string, unknown>[]>('/cluster/jobs/realm-sync');
      const { page, context, problems } = await openPage(browser);
      const dialog = page.getByRole('dialog');
      const row = page.getByRole('row').filter({ hasText: 'corp' });
      const chooseJobAction = (entry: string) => chooseInMenu(page, 'Actions for sync-corp', entry);
      await logInByForm(page, node);
      await page.goto(`${node.url}/datacenter/realms`);
      await page.getByRole('link', { name: 'Realm sync jobs' }).click();
      await page.getByText('No sync jobs').waitFor();

      await page.getByRole('button', { name: 'Add sync job' }).click();
      await page.locator('#job-realm').selectOption('corp');
      await page.locator('#job-schedule').fill('every day');
      await dialog.getByText('Invalid schedule.').waitFor();
      expect(await dialog.getByRole('button', { name: 'Add', exact: true }).isDisabled()).toBe(true);
      await page.locator('#job-schedule').fill('mon..fri 22:00');
      await dialog.getByText('Next runs: ').waitFor();
      await page.locator('#job-comment').fill('after work');
      await dialog.getByLabel('Override the sync options of the realm').check();
      await dialog.getByLabel('Sync scope').selectOption('users');
      await checkPage(page, 'job-add');
      await pressInDialog(page, 'Add');
      await row.getByText('mon..fri 22:00').waitFor();
      const syncOverrides = { scope: 'users', 'enable-new': 1, 'remove-vanished': 'none' };
      const expectedJob = {
        id: 'sync-corp',
        realm: 'corp',
        schedule: 'mon..fri 22:00',
        comment: 'after work',
      };
      expect(await jobs()).toMatchObject([{ ...expectedJob, enabled: 1, ...syncOverrides }]);

      await directory.change((client) =>
        client.add(userDn('dan'), { objectClass: 'inetOrgPerson', uid: 'dan', cn: 'd', sn: 'd' }),
      );
      await chooseJobAction('Run now');
      await waitFor(async () => (await admin.request('GET', '/access/users/dan@corp')).status === 200, {
        timeout: 60,
        what: 'the sync that was asked for',
      });

      await chooseJobAction('Edit');
      await page.locator('#job-schedule').fill('2:30');
      await dialog.getByLabel('Enabled').uncheck();
      await page.locator('#job-comment').fill('');
      await dialog.getByLabel('Override the sync options of the realm').uncheck();
      await pressInDialog(page, 'Save');
      await row.getByText('Disabled').waitFor();
      const [changed = {}] = await jobs();
      expect(changed).toMatchObject({ id: 'sync-corp', realm: 'corp', schedule: '2:30', enabled: 0 });
      for (const key of ['comment', ...Object.keys(syncOverrides)]) expect(changed).not.toHaveProperty(key);
      await checkPage(page, 'jobs');

      await chooseJobAction('Remove');
      await dialog.getByText('no longer updates them').waitFor();
      await pressInDialog(page, 'Remove');
      await page.getByText('No sync jobs').waitFor();
      expect(await jobs()).toEqual([]);
      expect(problems).toEqual([]);
      await context.close();
    });

    it.each<[string, PageOptions]>([
      ['en', {}],
      ['ja', { locale: 'ja-JP', colorScheme: 'dark', viewport: { width: 390, height: 844 } }],
    ])('adds, syncs and edits a realm in the browser (%s)', async (language, options) => {
      const { page, context, problems } = await openPage(browser, options);
      await logInByForm(page, node);
      await page.goto(`${node.url}/datacenter/realms`);
      await checkPage(page, `list-${language}`);
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('#realm-name').fill(`web-${language}`);
      const values = { server1: '127.0.0.1', base_dn: users, bind_dn: readerDn, password: 'wrong' };
      for (const [field, value] of Object.entries(values)) await page.locator(`#realm-${field}`).fill(value);
      const folded = page.locator('.pf-v6-c-expandable-section').filter({ hasText: /Connection|接続/ });
      await folded.locator('button').first().click();
      await page.locator('#realm-port').fill(String(directory.port));
      await page.locator('#realm-capath').fill(directory.ca);
      await checkPage(page, `add-${language}`);
      const primary = page.locator('.pf-v6-c-modal-box__footer button').first();
      await primary.click();
      await page.getByText(/bind_dn (?:and password|とパスワード)/).waitFor();
      await page.locator('#realm-password').fill(secret);
      await primary.click();
      await page.getByText(`ann@web-${language}`).waitFor();
      await checkPage(page, `preview-${language}`);
      await primary.click();
      await waitFor(
        async () => (await admin.request('GET', `/access/users/ann@web-${language}`)).status === 200,
        {
          timeout: 60,
          what: 'the first sync',
        },
      );
      await page
        .getByRole('row')
        .filter({ hasText: `web-${language}` })
        .locator('.ry-row-menu')
        .click();
      await page.getByRole('menuitem').first().click();
      await checkPage(page, `sync-${language}`);
      await page.keyboard.press('Escape');
      await page
        .getByRole('row')
        .filter({ hasText: `web-${language}` })
        .locator('.ry-row-menu')
        .click();
      await page.getByRole('menuitem').nth(1).click();
      await page.locator('#realm-comment').fill('Directory');
      await checkPage(page, `edit-${language}`);
      await primary.click();
      await page.locator('.pf-v6-c-modal-box').waitFor({ state: 'detached' });
      expect(await admin.get(`/access/domains/web-${language}`)).toMatchObject({
        comment: 'Directory',
        capath: directory.ca,
      });
      // The connection test with the wrong password causes an expected 500 response, which the browser logs.
      expect(problems.filter((problem) => !problem.includes('status of 500'))).toEqual([]);
      await context.close();
    });

    it('logs a user in with OpenID in the browser', async () => {
      const { page, context, problems } = await openPage(browser);
      await page.goto(`${node.url}/login?next=%2Fdatacenter%2Fstorage`);
      await page.locator('#realm').selectOption('sso');
      await checkPage(page, 'login-openid');
      await page.getByRole('button', { name: 'Log in with Company login' }).click();
      await page.getByLabel('Name').fill('hanako');
      await page.getByRole('button', { name: 'Log in' }).click();
      await page.waitForURL(`${node.url}/datacenter/storage`);
      await page.getByText('hanako@sso').first().waitFor();
      expect((await context.cookies(node.url)).filter(({ name }) => name === 'PVEAuthCookie')).toMatchObject([
        { httpOnly: true, secure: true, sameSite: 'Strict' },
      ]);
      expect(problems).toEqual([]);
      // An OpenID callback URL is valid only once, and only in the tab that started the login.
      await context.close();
      const other = await openPage(browser);
      await other.page.goto(`${node.url}/?code=x&state=y`);
      await other.page.locator('#password').waitFor();
      await other.context.close();
    });
  },
);
