/**
 * Visits every page and dialog of the Web UI on a real node. Saves a screenshot of each to test-output/pages
 * for manual review and checks for accessibility violations, browser console errors, horizontal overflow and
 * untranslated text.
 *
 * The variants are wide and narrow, light and dark, and both languages. This file checks each page in one
 * variant. test/lab/web-pages.test.ts checks every page in all variants (RYOKAN_VARIANTS=all).
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser, BrowserContext } from 'playwright-core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { containerPages } from '../../packages/web/test/container-pages.ts';
import type { PageScenario } from '../../packages/web/test/page-scenario.ts';
import { pages } from '../../packages/web/test/pages.ts';
import { openBrowser, openPage } from '../support/browser/browser.ts';
import { allVariants, contrastingVariants, inspectPage, visit } from '../support/browser/page-problems.ts';
import { logInByForm } from '../support/browser/web-ui.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { writeBusyboxTemplate } from '../support/images/busybox-template.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import { type ApiSession, logIn } from '../support/node/api-session.ts';
import { jsonOf } from '../support/node/http-client.ts';
import { projectRoot, startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let browser: Browser;
/** Login state shared by all windows, like the tabs of a user's browser. */
let session: Awaited<ReturnType<BrowserContext['storageState']>>;

beforeAll(async () => {
  node = await startNode({ name: 'pve1', natBridge: true });
  browser = await openBrowser();
  await createFixtures();
  const { page, context } = await openPage(browser);
  await logInByForm(page, node);
  session = await context.storageState();
  await context.close();
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

/**
 * Creates data for every page to show, such as a running guest with snapshots, stopped guests, a failed task,
 * an ISO image and a template.
 */
async function createFixtures(): Promise<void> {
  const admin = await node.admin();
  const tiny = await buildTinyGuest(testCacheDir());
  const response = await admin.uploadFile(`${node.path}/storage/local/upload`, tiny.iso, { content: 'iso' });
  await admin.waitForTask(jsonOf<string>(response).data);
  const templates = join(node.dataDir, 'storage/template/cache');
  await mkdir(templates, { recursive: true });
  await writeBusyboxTemplate(join(templates, 'busybox.tar.gz'));
  await admin.call('POST', '/cluster/mapping/dir', {
    id: 'docs',
    description: 'Documents',
    map: ['node=pve1,path=/srv'],
  });
  await admin.call('PUT', `${node.path}/storage/local/snippets/web.yaml`, { content: '#cloud-config\n' });
  const qemu = `${node.path}/qemu`;
  await admin.run('POST', qemu, {
    vmid: 100,
    name: 'web-server',
    memory: 256,
    cores: 2,
    tags: 'prod;web',
    agent: '1',
    bios: 'ovmf',
    ide2: 'local:iso/tiny-guest.iso,media=cdrom',
    scsi0: 'local:8',
    net0: 'virtio,bridge=vmbr0',
    serial0: 'socket',
    ide0: 'local:cloudinit',
    ciuser: 'hanako',
    ipconfig0: 'ip=dhcp',
    description: 'Shop front.\n\n社内向けの説明: 夜間に再起動します。',
    boot: 'order=scsi0;ide2;net0',
  });
  await admin.run('POST', `${qemu}/100/snapshot`, {
    snapname: 'fresh',
    description: 'nothing installed yet',
  });
  await admin.run('POST', `${qemu}/100/status/start`);
  await admin.call('PUT', `${qemu}/100/config`, {
    cores: 4,
    memory: 512,
    cicustom: 'user=local:snippets/web.yaml',
  });
  for (const [vmid, name] of [
    [101, 'database'],
    [105, 'windows'],
  ] as const) {
    await admin.run('POST', qemu, { vmid, name, scsi0: 'local:4', onboot: true });
  }
  await addContainers(admin);
  await admin.call('POST', '/access/groups', { groupid: 'operators' });
  await admin.call('POST', '/access/users', { userid: 'hanako@pve', groups: 'operators' });
  await admin.call('POST', '/access/users/hanako@pve/token/deploy', { comment: 'CI' });
  await admin.call('POST', '/pools', { poolid: 'web', comment: 'Shop and its database' });
  await admin.call('PUT', '/pools', { poolid: 'web', vms: '100,101' });
  for (const [path, roles] of [
    ['/vms', 'PVEAuditor'],
    ['/pool/web', 'PVEVMUser'],
  ]) {
    await admin.call('PUT', '/access/acl', { path, roles, groups: 'operators' });
  }
  await admin.call('POST', '/access/domains', {
    realm: 'corp',
    type: 'ldap',
    server1: 'ldap.example',
    base_dn: 'dc=corp',
    user_attr: 'uid',
  });
  await admin.call('POST', '/cluster/jobs/realm-sync/sync-corp', {
    realm: 'corp',
    schedule: 'mon..fri 22:00',
    comment: 'Staff',
    scope: 'both',
  });
  await admin.call('POST', '/access/users', { userid: 'ann@pve', password: secondStepPassword });
  const ann = await logIn(node.url, 'ann@pve', secondStepPassword);
  await ann.call('POST', '/access/tfa/ann@pve', { type: 'recovery', password: secondStepPassword });
  ann.close();
  const failing = await admin.call<string>('POST', `${node.path}/storage/local/download-url`, {
    content: 'iso',
    filename: 'gone.iso',
    url: 'http://127.0.0.1:9/gone.iso',
  });
  await admin.waitForTask(failing);
}

/** Creates a stopped container and a running one that uses most features and has pending changes. */
async function addContainers(admin: ApiSession): Promise<void> {
  const lxc = `${node.path}/lxc`;
  const busybox = { ostemplate: 'local:vztmpl/busybox.tar.gz', rootfs: 'local:0.1' };
  await admin.run('POST', lxc, {
    ...busybox,
    vmid: 200,
    hostname: 'proxy',
    cmode: 'shell',
    memory: 64,
    swap: 32,
    cores: 1,
    net0: 'name=eth0,bridge=vmbr0,ip=192.0.2.10/24,gw=192.0.2.1,firewall=1,host-managed=1',
    net1: 'name=lan,bridge=vmbr0,ip6=auto,rate=5,link_down=1',
    features: 'nesting=1',
    mp0: 'local:0.05,mp=/srv/data,backup=1',
    tags: 'prod',
    start: 1,
    env: 'TZ=Asia/Tokyo\0GREETING=good day',
  });
  await admin.call('PUT', `${lxc}/200/config`, { hostname: 'proxy-2', nameserver: '192.0.2.53' });
  // This hotplug fails, so the change stays pending and is shown with the reason.
  await admin.request('PUT', `${lxc}/200/config`, { net1: 'name=lan,bridge=vmbr0,ip6=auto,tag=5' });
  await admin.run('POST', lxc, { ...busybox, vmid: 201, hostname: 'mail', unprivileged: 1 });
}

/** Password of ann@pve, who has recovery keys and therefore gets the second login step. */
const secondStepPassword = 'second-step-1234';

/** Pages to visit in addition to those that the mock server also supports. */
const extraPages: readonly PageScenario[] = [
  { name: 'node-tasks', path: '/node/pve1/tasks' },
  { name: 'guest-stopped-console', path: '/qemu/101/console' },
  { name: 'guest-firewall', path: '/qemu/100/firewall' },
  {
    name: 'guest-firewall-rule',
    path: '/qemu/100/firewall',
    act: async (page) => {
      await page.locator('.ry-firewall .pf-v6-c-button.pf-m-primary').first().click();
      await page.locator('[role=dialog]').waitFor();
    },
  },
  ...containerPages,
  { name: 'datacenter-pools', path: '/datacenter/pools' },
  {
    name: 'datacenter-pool-add',
    path: '/datacenter/pools',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('[role=dialog]').waitFor();
    },
  },
  {
    name: 'datacenter-pool-members',
    path: '/datacenter/pools',
    act: async (page) => {
      await page.locator('.ry-row-menu').first().click();
      await page.getByRole('menuitem').first().click();
      await page.locator('[role=dialog]').waitFor();
    },
  },
  { name: 'datacenter-sync-jobs', path: '/datacenter/realms?part=jobs' },
  {
    name: 'datacenter-sync-job-add',
    path: '/datacenter/realms?part=jobs',
    act: async (page) => {
      await page.locator('.ry-toolbar-actions button').first().click();
      await page.locator('#job-own').click();
      await page.locator('#sync-entry').click();
    },
  },
  { name: 'storage-permissions', path: '/storage/pve1/local/permissions' },
  { name: 'guest-permissions', path: '/qemu/100/permissions' },
  {
    name: 'guest-permissions-why',
    path: '/qemu/100/permissions',
    act: async (page) => {
      await page.locator('.ry-row-menu').nth(1).click();
      await page.getByRole('menuitem').first().click();
      await page.locator('[role=dialog]').waitFor();
    },
  },
  { name: 'create-import', path: '/create/import' },
  { name: 'api-docs', path: '/api-docs' },
  { name: 'no-such-page', path: '/no/such/page' },
];

const pictureFolder = join(projectRoot, 'test-output/pages');

/** Filter for page names. Set RYOKAN_PAGES to a regular expression to check only some pages. */
const pageFilter = new RegExp(process.env.RYOKAN_PAGES ?? '');

const pagesToVisit = [...pages, ...extraPages].filter(
  (entry) => !entry.loggedOut && !entry.mockOnly && pageFilter.test(entry.name),
);

/** Expected console error. The browser logs the 500 responses caused by the missing guest agent. */
const expectedAgentError = /status of 500 \(QEMU guest agent is not running\)/;
const expectedProblems: Readonly<Record<string, RegExp>> = { 'guest-gone': /status of 500/ };

const checkAllVariants = process.env.RYOKAN_VARIANTS === 'all';
/** Test timeout in ms, generous enough for a busy machine. */
const timeoutMs = checkAllVariants ? 7_200_000 : 2_400_000;

// Use two windows, so one can render or be checked while the other waits for the server.
describe.concurrent.each([0, 1] as const)('window %i', (window) => {
  const as = checkAllVariants ? allVariants : contrastingVariants[window];

  test(
    'finds no problems on the pages assigned to this window',
    async () => {
      const { page, context, problems } = await openPage(browser, { ...as[0], session });
      const faults: Record<string, readonly string[]> = {};
      await mkdir(pictureFolder, { recursive: true });
      let fresh = true;
      for (const [place, entry] of pagesToVisit.entries()) {
        if ((place % 4) >> 1 !== window) continue;
        const { faults: seen, isLost } = await visit(page, node.url, entry, { fresh, as });
        const ignored = expectedProblems[entry.name] ?? /^$/;
        const consoleErrors = problems
          .splice(0)
          .filter((text) => !ignored.test(text) && !expectedAgentError.test(text));
        if (seen.length + consoleErrors.length > 0) faults[entry.name] = [...seen, ...consoleErrors];
        // Write the problems found so far, because visiting all pages takes a while.
        await writeFile(join(pictureFolder, `faults-${window}.json`), JSON.stringify(faults, undefined, 2));
        fresh = isLost || (entry.persistsAcrossPages ?? false);
      }
      await context.close();
      expect(faults).toEqual({});
    },
    timeoutMs,
  );

  test(
    'finds no problems on the login page or its second step',
    async () => {
      const { page, context, problems } = await openPage(browser, as[0]);
      await page.goto(`${node.url}/login`);
      const seen = await inspectPage(page, { name: 'login', path: '/login' }, as);
      await page.locator('#user').fill('ann');
      await page.locator('#password').fill(secondStepPassword);
      await page.locator('#realm').selectOption('pve');
      await page.locator('#user').press('Enter');
      await page.locator('#user').waitFor({ state: 'detached' });
      const second = await inspectPage(page, { name: 'login-second-step', path: '/login' }, as);
      await context.close();
      expect([...seen, ...second, ...problems]).toEqual([]);
    },
    timeoutMs,
  );
});
