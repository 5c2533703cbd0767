/**
 * Browser tests for editing a VM: devices, disks, snapshots, clones, cloud-init files and the guest agent
 * tab.
 */
import type { Browser, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage } from '../support/browser/browser.ts';
import { connectedScreen, logInByForm, replaceProposedVmid } from '../support/browser/web-ui.ts';
import { testCacheDir } from '../support/images/asset-cache.ts';
import { buildTinyGuest } from '../support/images/tiny-guest.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { jsonOf } from '../support/node/http-client.ts';
import { startNode, type TestNode } from '../support/node/node.ts';
import { waitFor } from '../support/node/wait.ts';

let node: TestNode;
let browser: Browser;
let admin: ApiSession;
let page: Page;
let problems: string[];
const vmid = 100;

beforeAll(async () => {
  node = await startNode({ name: 'dialogs1' });
  browser = await openBrowser();
  admin = await node.admin();
  const tiny = await buildTinyGuest(testCacheDir());
  const response = await admin.uploadFile(`${node.path}/storage/local/upload`, tiny.iso, { content: 'iso' });
  await admin.waitForTask(jsonOf<string>(response).data);
  await admin.run('POST', `${node.path}/qemu`, {
    vmid,
    name: 'tiny',
    memory: 256,
    agent: '1',
    ide2: 'local:iso/tiny-guest.iso,media=cdrom',
    scsihw: 'virtio-scsi-single',
    scsi0: 'local:1',
    boot: 'order=ide2',
  });
  await admin.run('POST', `${node.path}/qemu/${vmid}/status/start`);
  await admin.run('POST', `${node.path}/qemu`, { vmid: 200, name: 'other' });
  ({ page, problems } = await openPage(browser));
  page.setDefaultTimeout(60_000);
  await logInByForm(page, node);
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
});

const config = (id = vmid) => admin.get<Record<string, string>>(`${node.path}/qemu/${id}/config`);
const open = (tab: string, id = vmid) => page.goto(`${node.url}/qemu/${id}/${tab}`);
const dialog = () => page.getByRole('dialog');

/**
 * Waits until the value of a config key matches `pattern`, or until the key is absent if `pattern` is
 * undefined.
 */
function waitForConfig(key: string, pattern: RegExp | undefined, id = vmid): Promise<unknown> {
  return waitFor(
    async () => {
      const value = (await config(id))[key];
      return pattern === undefined ? value === undefined : pattern.test(value ?? '');
    },
    { timeout: 120, every: 500, what: () => `${key} of VM ${id}: ${pattern}` },
  );
}

/**
 * Waits until only console tasks are active. A task may still hold the guest lock briefly after its change is
 * visible.
 */
function waitForIdle(): Promise<unknown> {
  const path = `${node.path}/tasks`;
  return waitFor(
    async () => {
      const tasks = await admin.get<{ type: string }[]>(path, { source: 'active' });
      return tasks.every((task) => task.type === 'vncproxy');
    },
    { timeout: 120, every: 500, what: 'the end of all tasks' },
  );
}

/**
 * Clicks a dialog button and waits for the dialog to close. Throws if the dialog stays open, as it does when
 * the change is rejected.
 */
async function press(name: string): Promise<void> {
  await dialog().getByRole('button', { name, exact: true }).click();
  await dialog()
    .waitFor({ state: 'detached' })
    .catch(async (cause: unknown) => {
      throw new Error(`the dialog stays: ${await dialog().textContent()}`, { cause });
    });
}

async function choose(menu: string, item: string): Promise<void> {
  const entry = page.getByRole('menuitem', { name: new RegExp(`^${item}`) });
  // On a busy machine, the menu item can fail to appear for an unknown reason. Reopen the menu, as a user
  // would.
  for (let attempt = 0; attempt < 3; attempt++) {
    await page.getByRole('button', { name: menu, exact: true }).click();
    if (
      await entry.click({ timeout: 10_000 }).then(
        () => true,
        () => false,
      )
    )
      return;
  }
  throw new Error(`the menu '${menu}' does not offer '${item}'`);
}

test('a dialog focuses its first field and restores the focus on Escape', async () => {
  await open('hardware');
  const edit = page.getByRole('button', { name: 'Edit: Memory' });
  await edit.focus();
  await page.keyboard.press('Enter');
  await dialog().waitFor();
  await expect.poll(() => page.evaluate<string>('document.activeElement.id')).toBe('memory');
  await page.keyboard.press('Escape');
  await dialog().waitFor({ state: 'detached' });
  await expect
    .poll(() => page.evaluate<string>('document.activeElement.getAttribute("aria-label")'))
    .toBe('Edit: Memory');
});

test('shows a pending change next to the current value and reverts it', async () => {
  await page.getByRole('button', { name: 'Edit: Memory' }).click();
  await dialog().getByRole('spinbutton', { name: 'Memory', exact: true }).fill('384');
  await press('Save');
  const row = page.getByRole('row').filter({ hasText: 'Memory' });
  await row.getByText('384 MiB').waitFor();
  expect(await row.locator('del').textContent()).toContain('256 MiB');
  await page.getByRole('button', { name: 'Revert: Memory' }).click();
  await row.locator('del').waitFor({ state: 'detached' });
  expect((await config()).memory).toBe('256');
});

test('ejects and changes a CD-ROM medium while the guest is running', async () => {
  await choose('Actions for CD/DVD drive (ide2)', 'Eject');
  await waitForConfig('ide2', /^none/);
  await page.getByRole('row').filter({ hasText: 'ide2' }).getByText('No medium').waitFor();
  await page.getByRole('button', { name: 'Edit: CD/DVD drive (ide2)' }).click();
  await dialog().getByRole('radio', { name: 'ISO image' }).check();
  await dialog().getByRole('combobox', { name: 'ISO image' }).selectOption({ index: 1 });
  await press('Change ISO image');
  await waitForConfig('ide2', /tiny-guest\.iso/);
  const pending = await admin.get<{ key: string; pending?: string }[]>(`${node.path}/qemu/${vmid}/pending`);
  expect(pending.find((entry) => entry.key === 'ide2')?.pending).toBeUndefined();
});

test('adds a rate-limited disk, then resizes, moves, detaches and reassigns it', async () => {
  await open('hardware');
  await choose('Add', 'Hard disk');
  // QEMU 7.2 can deadlock when it completes a mirror job on a disk with an I/O thread.
  await dialog().getByRole('checkbox', { name: 'IO thread' }).uncheck();
  await dialog().getByRole('spinbutton', { name: 'Size' }).fill('1');
  await dialog().getByRole('button', { name: 'Bandwidth limits' }).click();
  await dialog().getByRole('spinbutton', { name: 'Write limit' }).first().fill('800');
  await dialog().getByRole('button', { name: 'Advanced' }).click();
  await dialog().getByRole('textbox', { name: 'Serial number' }).fill('DATA1');
  await press('Add');
  await waitForConfig('scsi1', /qcow2.*mbps_wr=800.*serial=DATA1/);

  await choose('Actions for Hard disk (scsi1)', 'Resize');
  await dialog().getByRole('spinbutton', { name: 'Size increment' }).fill('1');
  await press('Resize');
  await waitForConfig('scsi1', /size=2G/);

  await choose('Actions for Hard disk (scsi1)', 'Move storage');
  await dialog().getByRole('combobox', { name: 'Format' }).selectOption('raw');
  await dialog().getByRole('checkbox', { name: 'Delete source' }).check();
  await press('Move');
  await waitForConfig('scsi1', /\.raw/);
  await waitForIdle();

  await choose('Actions for Hard disk (scsi1)', 'Detach');
  await press('Detach');
  await waitForConfig('unused0', /\.raw/);
  await choose('Actions for Unused disk (unused0)', 'Reassign owner');
  await dialog().getByRole('combobox', { name: 'Target guest' }).selectOption({ label: 'VM 200 (other)' });
  await press('Reassign owner');
  await waitForConfig('scsi0', /vm-200-disk.*raw/, 200);
  await waitForConfig('unused0', undefined);
});

test('deletes the volume of an unused disk only after confirmation', async () => {
  await open('hardware', 200);
  for (const [menu, button] of [
    ['Actions for Hard disk (scsi0)', 'Detach'],
    ['Actions for Unused disk (unused0)', 'Delete with data'],
  ] as const) {
    await choose(menu, button === 'Detach' ? 'Detach' : 'Remove');
    await press(button);
  }
  await waitForConfig('unused0', undefined, 200);
  const left = await admin.get<{ vmid?: number }[]>(`${node.path}/storage/local/content`, {
    content: 'images',
  });
  expect(left.filter((volume) => volume.vmid === 200)).toEqual([]);
});

test('adds and edits devices whose forms are generated from their schema', async () => {
  for (const [device, key, pattern] of [
    ['Watchdog', 'watchdog', /i6300esb.*action=reset/],
    ['Audio device', 'audio0', /device=ich9-intel-hda/],
    ['VirtIO RNG', 'rng0', /urandom.*max_bytes=1024/],
  ] as const) {
    await choose('Add', device);
    await press('Add');
    await waitForConfig(key, pattern, 200);
  }
  await choose('Add', 'NUMA node');
  await dialog().getByRole('textbox', { name: 'vCPUs' }).fill('0');
  await press('Add');
  await waitForConfig('numa0', /^cpus=0$/, 200);
  await page.getByRole('button', { name: 'Edit: Watchdog' }).click();
  await dialog().getByRole('combobox', { name: 'Action' }).selectOption('pause');
  await press('Save');
  await waitForConfig('watchdog', /action=pause/, 200);
});

test('creates a directory mapping, uses it in a VM and removes it', async () => {
  await page.goto(`${node.url}/datacenter/mappings`);
  await page.getByRole('button', { name: 'Add mapping' }).click();
  await dialog().getByRole('combobox', { name: 'Type' }).selectOption({ label: 'Shared directory' });
  await dialog().getByRole('textbox', { name: 'Name' }).fill('docs');
  await dialog()
    .getByRole('textbox', { name: `Directory on ${node.name}` })
    .fill('/srv');
  await press('Add');
  await page
    .getByRole('row')
    .filter({ hasText: `${node.name}: /srv` })
    .waitFor();
  await choose('Actions for docs', 'Edit');
  await dialog().getByRole('textbox', { name: 'Comment' }).fill('Papers');
  await press('Save');
  await page.getByRole('row').filter({ hasText: 'Papers' }).waitFor();
  await open('hardware', 200);
  await choose('Add', 'Shared directory');
  await dialog().getByRole('combobox', { name: 'Mapped device' }).selectOption('docs');
  await press('Add');
  await waitForConfig('virtiofs0', /^(dirid=)?docs/, 200);
  await page.goto(`${node.url}/datacenter/mappings`);
  await choose('Actions for docs', 'Remove');
  await dialog().getByText('VM 200 (other) · it cannot start').waitFor();
  await press('Remove');
  await page.getByText('No mappings').waitFor();
});

test('takes, clones and deletes a snapshot without memory', async () => {
  await open('snapshots');
  await page.getByRole('button', { name: 'Take snapshot' }).click();
  await dialog().getByRole('textbox', { name: 'Name' }).fill('first');
  await dialog().getByRole('checkbox', { name: 'Include RAM' }).uncheck();
  await press('Take snapshot');
  await page.getByRole('button', { name: 'Roll back to first' }).waitFor();
  await choose('Actions for first', 'Clone');
  await replaceProposedVmid(page, 300);
  await press('Clone');
  await waitForConfig('scsi0', /vm-300-disk/, 300);
  await waitFor(async () => (await config(300)).lock === undefined, {
    timeout: 60,
    what: 'the end of the clone',
  });
  await choose('Actions for first', 'Delete');
  await press('Delete');
  await page.getByRole('heading', { name: 'No snapshots' }).waitFor();
});

test('adds a cloud-init drive and a snippet written in the browser', async () => {
  await open('cloudinit', 200);
  await page.getByRole('button', { name: 'Add cloud-init drive' }).click();
  await press('Add');
  await waitForConfig('ide0', /cloudinit/, 200);
  await page.getByRole('button', { name: 'Edit: Custom files' }).click();
  await dialog().getByRole('button', { name: 'New snippet: User data' }).click();
  await dialog().getByRole('textbox', { name: 'File name' }).fill('shop.yaml');
  await dialog().getByRole('textbox', { name: 'Content' }).fill('#cloud-config\npackages: [nginx]\n');
  await dialog().getByRole('button', { name: 'Save', exact: true }).click();
  await dialog().getByRole('button', { name: 'Edit: User data' }).waitFor();
  await press('Save');
  await waitForConfig('cicustom', /user=local:snippets\/shop\.yaml/, 200);
  expect(await admin.get(`${node.path}/storage/local/snippets/shop.yaml`)).toMatchObject({
    content: '#cloud-config\npackages: [nginx]\n',
  });
});

test('the agent tab shows installation help when the agent does not respond', async () => {
  await open('agent');
  await page.getByRole('heading', { name: 'The guest agent is not responding' }).waitFor();
  await page.getByText('apt install qemu-guest-agent').waitFor();
});

test('the console page starts exactly one VNC proxy task', async () => {
  await open('console');
  await connectedScreen(page);
  const tasks = await admin.get<{ type: string }[]>(`${node.path}/tasks`, { source: 'active' });
  expect(tasks.filter((task) => task.type === 'vncproxy')).toHaveLength(1);
  // The browser logs an expected error because the guest agent is not running.
  expect(problems.filter((text) => !/guest agent is not running/.test(text))).toEqual([]);
});
