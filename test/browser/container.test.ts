/**
 * Browser tests for managing a container: console, power actions, resources, network, snapshots, storage and
 * removal.
 */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { kernelHasNfs } from '../../packages/server/src/storage/tools/nfs/kernel-client.ts';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import {
  chooseInMenu,
  logInByForm,
  openView,
  pressInDialog,
  replaceProposedVmid,
  waitForTerminalText,
} from '../support/browser/web-ui.ts';
import { type ContainerLab, mountBtrfs, openContainerLab } from '../support/containers/containers.ts';
import { busyboxApplication, serve } from '../support/images/busybox-application.ts';
import { editStored } from '../support/node/edit-stored.ts';
import { waitFor } from '../support/node/wait.ts';

let lab: ContainerLab;
let browser: Browser;
let page: Page;
let problems: string[];
const vmid = 200;
/** VMID of a container on btrfs. */
const snapshotVmid = 201;
let pool: Awaited<ReturnType<typeof mountBtrfs>> | undefined;

beforeAll(async () => {
  pool = await mountBtrfs();
  lab = await openContainerLab('webct1');
  browser = await openBrowser();
  const { path } = pool;
  await lab.node.addStorage({ storage: 'pool', type: 'btrfs', path, content: 'rootdir' });
  await lab.create(snapshotVmid, { rootfs: 'pool:0.1', start: 1 });
  await lab.create(vmid, {
    hostname: 'box',
    cmode: 'shell',
    memory: 64,
    swap: 0,
    features: 'nesting=1',
    net0: 'name=eth0,bridge=vmbr0,ip=192.0.2.10/24,host-managed=1',
    start: 1,
  });
  ({ page, problems } = await openPage(browser));
  page.setDefaultTimeout(30_000);
  await logInByForm(page, lab.node);
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await lab?.close();
  await pool?.remove();
});

const open = (tab: string, id = vmid) => page.goto(`${lab.node.url}/lxc/${id}/${tab}`);
const dialog = () => page.getByRole('dialog');

const press = (name: string) => pressInDialog(page, name);
const choose = (menu: string, item: string) => chooseInMenu(page, menu, item);

const edit = (device: string) => page.getByRole('button', { name: `Edit: ${device}`, exact: true }).click();
const row = (text: string) => page.getByRole('row').filter({ hasText: text });

const waitForStatus = (status: string, id = vmid) =>
  waitFor(async () => (await lab.status(id)).status === status, { timeout: 60, what: status });

/** Waits for the most recent task of this type to finish and asserts that it succeeded. */
async function waitForLastTask(type: string): Promise<void> {
  const params = { source: 'all', typefilter: type, limit: 1 };
  const status = await waitFor(
    async () => {
      const [task] = await lab.admin.get<{ endtime?: number; status?: string }[]>(
        `${lab.node.path}/tasks`,
        params,
      );
      return task?.endtime === undefined ? undefined : task.status;
    },
    { timeout: 60, what: `the end of ${type}` },
  );
  // A node in a network namespace has no cgroups, so a task may warn that it could not freeze the container.
  expect(`${type} ${status}`).toMatch(/ (OK|WARNINGS: 1)$/);
}

test('the summary shows status, privilege mode, features and IP address', async () => {
  // A link with the wrong guest type redirects to the right page.
  await page.goto(`${lab.node.url}/qemu/${vmid}/summary`);
  await page.waitForURL(`**/lxc/${vmid}/summary`);
  const facts = page.locator('.ry-facts').first();
  await facts.getByText('192.0.2.10').waitFor();
  const text = await facts.textContent();
  expect(text).toMatch(/Status\s*Running/);
  expect(text).toMatch(/Unprivileged container\s*Yes/);
  expect(text).toMatch(/Features\s*nesting/);
  await page.getByRole('heading', { name: 'CT 200 (box)' }).waitFor();
});

test('the console runs a typed command and shows its output', async () => {
  await open('console');
  await page.getByRole('status').filter({ hasText: 'Connected' }).waitFor();
  await page.keyboard.type('echo "$(hostname)-$((6*7))"\n');
  await waitForTerminalText(page, /^box-42$/m, 30);
});

/** Returns a computed style property of the terminal span that contains `text`. */
const styleOf = (text: string, property: string) =>
  page
    .locator('.xterm-rows span')
    .filter({ hasText: text })
    .last()
    .evaluate(
      (element, name) =>
        (globalThis as unknown as StyleWindow).getComputedStyle(element).getPropertyValue(name),
      property,
    );

interface StyleWindow {
  getComputedStyle(element: unknown): { getPropertyValue(name: string): string };
}

test('the terminal renders colors and bold text without violating the Content Security Policy', async () => {
  const csi = String.raw`\033[`;
  // Split each word in two so that the shell's echo of the command line does not match it.
  const line = `printf '${csi}32mgr%s${csi}0m ${csi}38;2;1;2;3mtr%s${csi}0m ${csi}1mbo%s${csi}0m\\n' een ue ld`;
  await page.keyboard.type(`${line}\n`);
  await waitForTerminalText(page, /^green true bold$/m, 30);
  expect(await styleOf('green', 'color')).toBe('rgb(78, 154, 6)');
  expect(await styleOf('true', 'color')).toBe('rgb(1, 2, 3)');
  expect(await styleOf('bold', 'font-weight')).toBe('700');
  await screenshot(page, 'e2e/terminal-colours');
  // The terminal's style sheets are removed when the user navigates away.
  const sheets = () => page.evaluate<number>('document.adoptedStyleSheets.length');
  expect(await sheets()).toBe(3);
  await openView(page, 'Summary');
  await expect.poll(sheets).toBe(0);
  expect(problems.filter((text) => text.includes('Content Security Policy'))).toEqual([]);
  await open('console');
});

test('a power action asks for confirmation and explains its effect', async () => {
  await page.getByRole('button', { name: 'More power actions' }).click();
  const menu = await page.getByRole('menuitem').allInnerTexts();
  expect(menu.map((text) => text.split('\n')[0])).toEqual(['Reboot', 'Pause', 'Resume', 'Stop']);
  await page.getByRole('menuitem', { name: 'Stop' }).click();
  await dialog().getByText('All processes in the container are killed').waitFor();
  await dialog().getByRole('button', { name: 'Stop' }).click();
  await waitForStatus('stopped');
  await page.getByText('The guest is not running').waitFor();
  await page.getByRole('button', { name: 'Start' }).last().click();
  await waitForStatus('running');
  await page.getByRole('status').filter({ hasText: 'Connected' }).waitFor();
  // Ignore errors from requests that the page sent while the container was stopping.
  problems.splice(0, problems.length, ...problems.filter((text) => !/CT 200 not running/.test(text)));
});

test('changes the memory of a running container', async () => {
  await open('resources');
  await edit('Memory');
  await dialog().getByRole('spinbutton', { name: 'Memory' }).fill('96');
  await press('Save');
  await page.getByText('Saved and applied').waitFor();
  await row('Memory').getByText('96 MiB').waitFor();
  expect((await lab.config(vmid)).memory).toBe(96);
  expect(await page.locator('.ry-row-pending').count()).toBe(0);
});

test('adds, detaches and reattaches a mount point while the container is running', async () => {
  // Only root@pam may pass through host devices, so Add opens the mount point dialog directly instead of a
  // menu.
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  await dialog().getByRole('textbox', { name: 'Path in the container' }).fill('/srv/data');
  await dialog().getByRole('spinbutton', { name: 'Size' }).fill('0.05');
  await dialog().getByRole('button', { name: 'Advanced' }).click();
  await dialog().getByRole('checkbox', { name: 'noatime' }).check();
  await press('Add');
  await row('Mount point (mp0)').getByText('mountoptions=noatime').waitFor();
  expect(await lab.inside(vmid, 'grep " /srv/data " /proc/mounts')).toContain('noatime');
  await choose('Actions for Mount point (mp0)', 'Detach');
  await press('Detach');
  await row('Unused disk (unused0)').waitFor();
  expect(await lab.inside(vmid, 'grep -c " /srv/data " /proc/mounts || true')).toBe('0');
  await page.getByRole('button', { name: 'Edit: Unused disk (unused0)' }).click();
  await dialog().getByRole('textbox', { name: 'Path in the container' }).fill('/srv/again');
  await press('Attach');
  await row('Mount point (mp0)').getByText('/srv/again').waitFor();
});

test('edits and adds network devices while the container is running', async () => {
  await open('network');
  await edit('Network device (net0)');
  await dialog().getByRole('textbox', { name: 'Address/prefix' }).fill('192.0.2.20/24');
  await dialog().getByRole('button', { name: 'Advanced' }).click();
  await dialog().getByRole('spinbutton', { name: 'Rate limit' }).fill('5');
  await press('Save');
  await row('net0').getByText('5 MB/s').waitFor();
  expect(await lab.inside(vmid, 'ip -o -4 addr show eth0')).toContain('192.0.2.20/24');
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  const name = dialog().getByRole('textbox', { name: 'Interface name' });
  expect(await name.inputValue()).toBe('eth1');
  await press('Add');
  await row('net1').getByText('eth1').waitFor();
  expect(await lab.inside(vmid, 'ip -o link')).toContain('eth1');
});

test('shows a failed hotplug as a pending change with its reason and allows reverting it', async () => {
  await edit('Network device (net1)');
  await dialog().getByRole('button', { name: 'Advanced' }).click();
  await dialog().getByRole('spinbutton', { name: 'VLAN tag' }).fill('5');
  await dialog().getByRole('button', { name: 'Save', exact: true }).click();
  await dialog()
    .getByText(/[Hh]otplug problem - tag=5: .* The change is saved/)
    .waitFor();
  await dialog().getByText('Saved, but not applied to the running guest').waitFor();
  expect(await dialog().getByRole('button', { name: 'Save', exact: true }).isDisabled()).toBe(true);
  await dialog().getByRole('button', { name: 'Close' }).last().click();
  await row('net1')
    .getByText(/has no physical port to send VLAN 5 through/)
    .waitFor();
  expect(await page.locator('.ry-row-pending').count()).toBe(1);
  await screenshot(page, 'e2e/container-pending-reason');
  await page.getByRole('button', { name: 'Revert: Network device (net1)' }).click();
  await expect.poll(() => page.locator('.ry-row-pending').count()).toBe(0);
  // The browser logs the API's 400 responses as failed loads, which is expected here.
  expect(problems.splice(0).filter((text) => !/400 \(/.test(text))).toEqual([]);
});

test('edits DNS settings and options, and offers no editor for immutable options', async () => {
  await open('dns');
  await edit('DNS servers');
  await dialog().getByRole('textbox').fill('192.0.2.53');
  await press('Save');
  expect((await lab.config(vmid)).nameserver).toBe('192.0.2.53');
  await page.getByRole('button', { name: 'Revert: DNS servers' }).click();
  await row('DNS servers').getByText('Use node settings').waitFor();
  await open('options');
  await edit('Console mode');
  await dialog().getByRole('combobox').selectOption('console');
  await press('Save');
  expect((await lab.config(vmid)).cmode).toBe('console');
  await edit('Environment variables');
  await dialog().getByRole('textbox').fill('TZ=Asia/Tokyo\nno variable');
  await dialog().getByText('Not in the form NAME=value: no variable').waitFor();
  await dialog().getByRole('textbox').fill('TZ=Asia/Tokyo\nGREETING=good day\n');
  await press('Save');
  expect((await lab.config(vmid)).env).toBe('TZ=Asia/Tokyo\0GREETING=good day');
  await row('Environment variables').getByText('TZ=Asia/Tokyo, GREETING=good day').waitFor();
  await row('Unprivileged container').getByText('Can only be set when').waitFor();
  expect(await row('Unprivileged container').getByRole('button').count()).toBe(0);
});

test('offers snapshots for a container on a folder storage', async () => {
  await open('snapshots');
  await page.getByRole('button', { name: 'Take snapshot' }).waitFor();
  expect(await page.getByText('Snapshots are not supported').count()).toBe(0);
});

test('takes a snapshot and rolls back to it', async () => {
  await open('snapshots', snapshotVmid);
  await page.getByRole('button', { name: 'Take snapshot' }).click();
  await dialog().getByRole('textbox', { name: 'Name' }).fill('before');
  // Container memory cannot be saved, so the dialog has no checkbox for it.
  expect(await dialog().getByRole('checkbox').count()).toBe(0);
  await press('Take snapshot');
  await page.getByRole('button', { name: 'Roll back to before' }).waitFor();
  await waitForLastTask('vzsnapshot');
  await lab.inside(snapshotVmid, 'rm /bin/busybox');
  await page.getByRole('button', { name: 'Roll back to before' }).click();
  await dialog().getByText(`the present state of CT ${snapshotVmid}`).waitFor();
  await press('Roll back');
  await waitForLastTask('vzrollback');
  await waitForStatus('running', snapshotVmid);
  expect(await lab.inside(snapshotVmid, 'echo back')).toBe('back');
});

test('moves the root disk, clones the container and converts the clone to a template', async () => {
  await open('resources');
  await page.getByRole('button', { name: 'Actions for Root disk' }).click();
  await page.getByRole('menuitem', { name: /The guest is running/ }).waitFor();
  await page.keyboard.press('Escape');
  await lab.power(vmid, 'stop');
  await page.locator('.ry-page-facts').getByText('Stopped').waitFor();
  await choose('Actions for Root disk', 'Move storage');
  await dialog().getByRole('combobox', { name: 'Target storage' }).selectOption('pool');
  await dialog().getByRole('checkbox', { name: 'Delete source' }).check();
  await press('Move');
  await row('Root disk').getByText(/pool:/).waitFor();
  await waitForLastTask('move_volume');
  await choose('More actions', 'Clone');
  await replaceProposedVmid(page, 300);
  await dialog().getByRole('textbox', { name: 'Host name' }).fill('copy');
  await press('Clone');
  await waitForLastTask('vzclone');
  await open('summary', 300);
  await choose('More actions', 'Convert to template');
  await press('Convert');
  await page.locator('.ry-page-actions').getByRole('button', { name: 'Clone' }).waitFor();
  expect(await lab.config(300)).toMatchObject({ hostname: 'copy', template: 1 });
});

test("repairs a malformed config from the container's page", async () => {
  await editStored(lab.node, `nodes/webct1/lxc/${snapshotVmid}.conf`, (text) => `what is this\n${text}`);
  await open('summary', snapshotVmid);
  await page.getByRole('button', { name: 'Repair configuration' }).click();
  await dialog().getByText("Line 1: 'what is this' does not have the form 'key: value'").waitFor();
  const text = await dialog().getByRole('textbox').inputValue();
  await dialog().getByRole('textbox').fill(text.replace('what is this\n', ''));
  await press('Save');
  expect(await lab.config(snapshotVmid)).toMatchObject({ hostname: `box${snapshotVmid}` });
  // The page may query the volume just as a rollback is replacing it.
  const expected = / is damaged: line 1|subvol-\d+-disk-0\.subvol' does not exist/;
  expect(problems.splice(0).filter((text) => !expected.test(text))).toEqual([]);
});

test('edits and removes a storage definition without deleting its data', async () => {
  const path = join(pool?.path ?? '', 'extra');
  await lab.node.addStorage({ storage: 'extra', type: 'dir', path, content: 'rootdir,iso' });
  await page.goto(`${lab.node.url}/datacenter/storage`);
  await choose('Actions for extra', 'Edit');
  await dialog().getByRole('checkbox', { name: 'ISO images' }).uncheck();
  await dialog().getByRole('checkbox', { name: 'Require mount point' }).check();
  await dialog().getByRole('checkbox', { name: 'Enabled' }).uncheck();
  await press('Save');
  await row('extra').getByText('(disabled)').waitFor();
  const defined = () => lab.admin.get<Record<string, unknown>>('/storage/extra');
  expect(await defined()).toMatchObject({ content: 'rootdir', is_mountpoint: 'yes', disable: 1 });
  await page.goto(`${lab.node.url}/storage/webct1/extra/summary`);
  await choose('Actions for extra', 'Edit');
  await dialog().getByRole('checkbox', { name: 'Require mount point' }).uncheck();
  await dialog().getByRole('checkbox', { name: 'Enabled' }).check();
  await press('Save');
  expect(await defined()).not.toMatchObject({ disable: 1 });
  await choose('Actions for extra', 'Remove');
  await dialog()
    .getByText(/The data is kept/)
    .waitFor();
  await press('Remove');
  await page.waitForURL('**/datacenter/storage');
  await expect(defined()).rejects.toThrow("'extra' does not exist");
  expect(await readdir(path)).toContain('images');
});

test("proposes backups for a new NFS storage only if the node's kernel can mount it", async () => {
  await page.goto(`${lab.node.url}/datacenter/storage`);
  // The user is faster than the node's list of storage types.
  const filledIn = Promise.withResolvers<void>();
  await page.route(/plugins\/storage\/plugin/, (route) => filledIn.promise.then(() => route.continue()), {
    times: 1,
  });
  await page.getByRole('button', { name: 'Add storage' }).click();
  await dialog().getByRole('radio', { name: /^NFS/ }).check();
  const next = () => dialog().getByRole('button', { name: 'Next' }).click();
  await next();
  await dialog().locator('#storage-name').fill('share');
  await dialog().locator('#storage-server').fill('127.0.0.1');
  await dialog().locator('#storage-export').fill('/share');
  await next();
  filledIn.resolve();
  const isProposed = (name: string) => dialog().getByRole('checkbox', { name, exact: true }).isChecked();
  await expect.poll(() => isProposed('Backups'), { timeout: 10_000 }).toBe(kernelHasNfs());
  expect(await isProposed('VM disks')).toBe(true);
});

test("shows an application's log, sets its restart policy and updates its image", async () => {
  const image = (name: string) => busyboxApplication(lab, name, `echo "<b>version $V</b>"; ${serve}`);
  await lab.create(202, { ostemplate: await image('one'), rootfs: 'pool:0.1', start: 1 });
  const ostemplate = await image('two');
  await open('options', 202);
  await page.getByRole('row').filter({ hasText: 'Restart policy' }).getByRole('button').last().click();
  await dialog().getByLabel('Restart policy').selectOption('on-failure');
  await press('Save');
  await screenshot(page, 'application-options');
  await open('summary', 202);
  await page.getByText('After a failure').waitFor();
  await screenshot(page, 'application-summary');
  await page.getByRole('button', { name: 'Update image' }).click();
  await dialog().getByLabel('New image').fill(ostemplate);
  await dialog()
    .getByLabel(/must stay up/)
    .fill('0');
  await screenshot(page, 'application-update');
  await press('Update');
  await page.getByRole('link', { name: 'Show log' }).click();
  await page
    .getByRole('log')
    .filter({ hasText: /<b>version one<\/b>\s+bye\s+<b>version two/ })
    .waitFor({ timeout: 90_000 });
  await screenshot(page, 'application-log');
});

test('lists the volumes in the confirmation dialog and removes the container', async () => {
  await open('summary');
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('menuitem', { name: 'Remove' }).click();
  await dialog().getByText(/pool:/).first().waitFor();
  await dialog().getByRole('textbox').fill(String(vmid));
  await dialog().getByRole('button', { name: 'Remove' }).click();
  await page.waitForURL('**/node/webct1/**');
  await waitForLastTask('vzdestroy');
  const left = await lab.admin.get<{ vmid: number }[]>(`${lab.node.path}/lxc`);
  expect(left.map((container) => container.vmid)).not.toContain(vmid);
  // A request of the page that was just left may reach the node after the removal.
  expect(problems.filter((problem) => !problem.includes(`${vmid}.conf' does not exist`))).toEqual([]);
});
