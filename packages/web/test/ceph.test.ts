/** Tests the states of the Ceph page and the override that a lab cannot easily produce, on the mock server. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';
import { withoutCeph } from './ceph-pages.ts';

const { open, withServer } = browserWithPages();

const onPage = (path: string, use: (page: Page) => Promise<void>) =>
  withServer(20, async (server) => use((await open(server, path)).page));

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

/** Presses a button and returns the parameters of the change that it sends. */
async function sentBy(page: Page, name: string): Promise<Record<string, string>> {
  const sent = page.waitForRequest((request) => request.method() !== 'GET' && !isDryRun(request));
  await button(page, name).click();
  const request = await sent;
  return Object.fromEntries(new URLSearchParams(request.postData() ?? new URL(request.url()).search));
}

test('choosing another node clears the disk of a new OSD', () =>
  onPage('/datacenter/ceph?part=osds', async (page) => {
    await button(page, 'Create OSD').click();
    await page.locator('#osd-dev').selectOption('/dev/sda');
    await page.locator('#ceph-node').selectOption('pve2');
    await page.locator('#osd-dev option[value="/dev/sda"]').waitFor({ state: 'attached' });
    expect(await page.locator('#osd-dev').inputValue()).toBe('');
  }));

test('the list of OSDs is marked as outdated when Ceph stops responding', () =>
  onPage('/datacenter/ceph?part=osds', async (page) => {
    await page.getByText('osd.5').waitFor();
    await page.route('**/ceph/osd', (route) =>
      route.fulfill({ status: 500, json: { message: 'no quorum' } }),
    );
    await page.getByText('The information below is outdated').waitFor();
    expect(await page.getByText('osd.5').isVisible()).toBe(true);
  }));

test('a failed setup shows its error and can be resumed', () =>
  onPage('/datacenter/ceph', async (page) => {
    const run = { state: 'failed', step: 'osds', upid: '', choices: {}, error: 'pve2 went offline' };
    const data = { configured: 1, networks: [], nodes: [], run };
    await page.route('**/cluster/ceph/setup', (route) =>
      route.request().method() === 'GET' ? route.fulfill({ json: { data } }) : route.fallback(),
    );
    await page.reload();
    await page.getByText('pve2 went offline').waitFor();
    expect(await sentBy(page, 'Resume')).toEqual({ resume: '1' });
  }));

test('a failed setup continues with other disks, of which Select all omits USB disks and partitions', () =>
  onPage('/datacenter/ceph', async (page) => {
    const choices = { network: '10.10.10.0/24', name: 'tank', encrypted: true };
    const disks = ['ssd', 'usb', 'partition'].map((type) => ({
      type,
      devpath: `/dev/${type}`,
      size: 2 ** 40,
    }));
    const data = {
      configured: 1,
      networks: ['192.0.2.0/24', choices.network].map((network) => ({
        network,
        complete: 1,
        nodes: [],
        mtu: 1500,
      })),
      nodes: [{ node: 'pve1', inventory: { disks } }],
      run: { state: 'failed', step: 'osds', upid: '', choices },
    };
    await page.route('**/cluster/ceph/setup', (route) =>
      route.request().method() === 'GET' ? route.fulfill({ json: { data } }) : route.fallback(),
    );
    await page.reload();
    for (const name of ['Choose other disks', 'Select all', 'Next']) await button(page, name).click();
    await page.getByRole('dialog').getByText('Usable capacity').waitFor();
    expect(await sentBy(page, 'Start setup')).toEqual({ ...choices, encrypted: '1', disks: 'pve1:/dev/ssd' });
  }));

test('encryption is preselected for a new OSD if another OSD is encrypted', () =>
  onPage('/datacenter/ceph?part=osds', async (page) => {
    const children = [{ id: 0, name: 'osd.0', type: 'osd', leaf: 1, encrypted: 1 }];
    await page.route('**/ceph/osd', (route) => route.fulfill({ json: { data: { root: { children } } } }));
    await page.reload();
    await button(page, 'Create OSD').click();
    expect(await page.locator('#osd-encrypted').isChecked()).toBe(true);
  }));

test('the setup sends only the disks that the user has selected', () =>
  onPage('/datacenter/ceph', async (page) => {
    await withoutCeph(page);
    await button(page, 'Set up Ceph').click();
    await button(page, 'Next').click();
    await page.locator('[id="setup-pve2:/dev/sdc"]').check();
    await button(page, 'Next').click();
    await page.getByText('Usable capacity').waitFor();
    expect(await sentBy(page, 'Start setup')).toMatchObject({
      network: '10.10.10.0/24',
      disks: 'pve2:/dev/sdc',
    });
  }));

test('a reboot offers the override only after Ceph has refused it', () =>
  onPage('/node/pve1/summary', async (page) => {
    const message = 'Ceph cannot spare pve1. To continue anyway, root@pam can use the option override';
    await page.route('**/nodes/pve1/status', (route) =>
      route.request().method() === 'POST'
        ? route.fulfill({ status: 500, json: { message } })
        : route.fallback(),
    );
    await button(page, 'Power').click();
    await page.getByRole('menuitem', { name: 'Reboot' }).click();
    const override = page.getByLabel('Override the safety check');
    await page.getByRole('dialog').waitFor();
    expect(await override.count()).toBe(0);
    expect(await sentBy(page, 'Reboot')).toEqual({ command: 'reboot' });
    await override.check();
    expect(await sentBy(page, 'Reboot')).toEqual({ command: 'reboot', override: '1' });
  }));

test('the shutdown dialog warns if Ceph cannot spare the node, and still submits', () =>
  onPage('/node/pve1/summary', async (page) => {
    const data = { 'ceph-problem': '38 PGs would become inactive' };
    await page.route('**/apt/readiness', (route) => route.fulfill({ json: { data } }));
    await button(page, 'Power').click();
    await page.getByRole('menuitem', { name: 'Shut down' }).click();
    await page.getByText('38 PGs would become inactive').waitFor();
    expect(await sentBy(page, 'Shut down')).toEqual({ command: 'shutdown' });
  }));
