/**
 * Implements the container driver interface of test/support/containers/container-clients.ts by operating the
 * Web UI.
 */

import type { Page } from 'playwright-core';
import { expect } from 'vitest';
import type { ContainerCreateRequest, ContainerDriver } from '../containers/container-clients.ts';
import type { ContainerLab } from '../containers/containers.ts';
import { waitFor } from '../node/wait.ts';
import { accessibilityFindings, screenshot } from './browser.ts';
import {
  chooseInMenu,
  chooseSource,
  pressInDialog,
  replaceProposedVmid,
  waitForTerminalText,
} from './web-ui.ts';

const textbox = (page: Page, name: string) => page.getByRole('textbox', { name, exact: true });
const number = (page: Page, name: string) => page.getByRole('spinbutton', { name, exact: true });
const dialog = (page: Page) => page.getByRole('dialog');

/**
 * Creates a container in the wizard without starting it. `template` is the option to select in the template
 * list.
 */
async function createInWizard(
  page: Page,
  vmid: number,
  request: ContainerCreateRequest,
  template: string,
): Promise<void> {
  const steps: Readonly<Record<string, () => Promise<unknown>>> = {
    General: async () => {
      await number(page, 'VMID').fill(String(vmid));
      await textbox(page, 'Host name').fill(request.hostname);
    },
    Template: async () => {
      await page.locator('#ostemplate').selectOption(template);
      await page.getByLabel('Password', { exact: true }).fill(request.password);
      await page.getByLabel('Confirm password').fill(request.password);
    },
    Disks: async () => {
      await page.locator('#rootfs-storage').selectOption(request.storage);
      await number(page, 'Size').fill(String(request.size));
    },
    CPU: async () => undefined,
    Memory: async () => undefined,
    Network: async () => expect(await page.locator('#net0-bridge').inputValue()).toBe('vmbr0'),
    DNS: async () => undefined,
  };
  await chooseSource(page, 'Create container');
  for (const [step, fill] of Object.entries(steps)) {
    await page.getByRole('heading', { name: step, level: 2 }).waitFor();
    await fill();
    await page.getByRole('button', { name: 'Next', exact: true }).click();
  }
  await page.getByLabel('Start after creation').uncheck();
  await page.getByText('Configuration is valid.').waitFor();
  await screenshot(page, 'e2e/flow-1-confirm');
  await page.getByRole('button', { name: 'Create', exact: true }).click();
  await page.waitForURL(`**/lxc/${vmid}/summary`, { timeout: 240_000 });
}

async function typeInConsole(
  page: Page,
  request: ContainerCreateRequest,
  command: string,
  expectedOutput: RegExp,
): Promise<void> {
  await page.getByRole('status').filter({ hasText: 'Connected' }).waitFor();
  await page.locator('.xterm').click();
  await page.keyboard.press('Enter');
  await waitForTerminalText(page, /login:\s*$/m, 60);
  await page.keyboard.type('root\n');
  await waitForTerminalText(page, /Password:/, 60);
  await page.keyboard.type(`${request.password}\n`);
  await waitForTerminalText(page, /:~#/, 60);
  await page.keyboard.type(`${command}\n`);
  await waitForTerminalText(page, expectedOutput, 180);
  await screenshot(page, 'e2e/flow-2-console');
  expect(await accessibilityFindings(page)).toEqual([]);
  await page.keyboard.type('exit\n');
}

/** Creates a driver that uses the Web UI. `page` must be logged in, and `template` is a volume ID. */
export function browserDriver(lab: ContainerLab, page: Page, template: string): ContainerDriver {
  const open = (vmid: number, tab: string) => page.goto(`${lab.node.url}/lxc/${vmid}/${tab}`);
  /** Runs `act` and waits for the task of the given type that it starts. */
  const task = async (type: string, act: () => Promise<unknown>) => {
    const tasks = () =>
      lab.admin.get<{ upid: string }[]>(`${lab.node.path}/tasks`, { source: 'all', typefilter: type });
    const before = new Set((await tasks()).map(({ upid }) => upid));
    await act();
    const upid = await waitFor(
      async () => (await tasks()).find((candidate) => !before.has(candidate.upid))?.upid,
      {
        timeout: 30,
        what: `a task ${type}`,
      },
    );
    const { exitstatus, log } = await lab.admin.waitForTask(upid, 240);
    expect(exitstatus, log.join('\n')).toBe('OK');
  };
  return {
    create: (vmid, request) => task('vzcreate', () => createInWizard(page, vmid, request, template)),
    start: (vmid) =>
      task('vzstart', async () => {
        await open(vmid, 'console');
        await page.getByText('The guest is not running').waitFor();
        await page.getByRole('button', { name: 'Start', exact: true }).last().click();
      }),
    stop: (vmid) =>
      task('vzstop', async () => {
        await open(vmid, 'summary');
        await chooseInMenu(page, 'More power actions', 'Stop');
        await pressInDialog(page, 'Stop');
      }),
    command: async (vmid, request, command, expectedOutput) => {
      await open(vmid, 'console');
      await typeInConsole(page, request, command, expectedOutput);
    },
    move: (vmid, storage) =>
      task('move_volume', async () => {
        await open(vmid, 'resources');
        await chooseInMenu(page, 'Actions for Root disk', 'Move storage');
        await dialog(page).getByRole('combobox', { name: 'Target storage' }).selectOption(storage);
        await dialog(page).getByRole('checkbox', { name: 'Delete source' }).check();
        await pressInDialog(page, 'Move');
      }),
    snapshot: (vmid, name) =>
      task('vzsnapshot', async () => {
        await open(vmid, 'snapshots');
        await page.getByRole('button', { name: 'Take snapshot' }).click();
        await textbox(page, 'Name').fill(name);
        await pressInDialog(page, 'Take snapshot');
      }),
    rollback: (vmid, name) =>
      task('vzrollback', async () => {
        await open(vmid, 'snapshots');
        await page.getByRole('button', { name: `Roll back to ${name}` }).click();
        // The container is running, so the dialog preselects starting it after the rollback.
        expect(await dialog(page).getByRole('checkbox').isChecked()).toBe(true);
        await pressInDialog(page, 'Roll back');
      }),
    clone: (vmid, newid, hostname, storage) =>
      task('vzclone', async () => {
        await open(vmid, 'summary');
        await chooseInMenu(page, 'More actions', 'Clone');
        await replaceProposedVmid(page, newid);
        await textbox(page, 'Host name').fill(hostname);
        await dialog(page).getByRole('combobox', { name: 'Target storage' }).selectOption(storage);
        await pressInDialog(page, 'Clone');
      }),
    grow: (vmid) =>
      task('resize', async () => {
        await open(vmid, 'resources');
        await chooseInMenu(page, 'Actions for Root disk', 'Resize');
        await number(page, 'Size increment').fill('1');
        await pressInDialog(page, 'Resize');
      }),
    remove: (vmid) =>
      task('vzdestroy', async () => {
        await open(vmid, 'summary');
        await chooseInMenu(page, 'More actions', 'Remove');
        await dialog(page).getByRole('textbox').fill(String(vmid));
        await pressInDialog(page, 'Remove');
      }),
  };
}
