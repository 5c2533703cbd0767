/** User actions in the web UI. Elements are located by their roles and English labels. */

import type { Locator, Page } from 'playwright-core';
import { expect } from 'vitest';
import type { TestNode } from '../node/node.ts';
import { waitFor } from '../node/wait.ts';
import type { PictureSimilarity } from '../vm/png.ts';
import { canvasSimilarity } from './browser.ts';

/** Logs in as admin@pve and waits for the datacenter summary page. */
export async function logInByForm(page: Page, node: Pick<TestNode, 'url' | 'adminPassword'>): Promise<void> {
  await page.goto(node.url);
  await page.locator('#user').fill('admin');
  await page.locator('#password').fill(await node.adminPassword());
  await page.locator('#realm').selectOption('pve');
  await page.locator('#user').press('Enter');
  await page.waitForURL('**/datacenter/**');
}

/** Opens a tab of the current object or section. */
export async function openView(page: Page, name: string): Promise<void> {
  await page
    .getByRole('navigation', { name: 'Views', exact: true })
    .getByRole('link', { name, exact: true })
    .click();
}

/** Opens a section of the sidebar, at any screen width. */
export async function openSection(page: Page, name: string): Promise<void> {
  await page.getByRole('main').waitFor();
  const sections = page.getByRole('navigation', { name: 'Datacenter' });
  if (!(await sections.isVisible())) await page.getByRole('button', { name: 'Show sidebar' }).click();
  await sections.getByRole('link', { name, exact: true }).click();
}

/** Uploads a file through the open dialog. Resolves once the file is stored and the dialog has closed. */
export async function uploadInDialog(page: Page, file: string, sha256?: string): Promise<void> {
  const dialog = page.getByRole('dialog', { name: 'Upload file' });
  await dialog.getByTestId('upload-file').setInputFiles(file);
  if (sha256 !== undefined) {
    await dialog.getByLabel('Checksum').selectOption('sha256');
    await dialog.getByLabel('SHA256').fill(sha256);
  }
  await dialog.getByRole('button', { name: 'Upload', exact: true }).click();
  await dialog.waitFor({ state: 'detached', timeout: 120_000 });
}

/**
 * Clicks a dialog button and waits for the dialog to close. Throws if the dialog stays open, as it does when
 * the change is rejected.
 */
export async function pressInDialog(page: Page, name: string): Promise<void> {
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name, exact: true }).click();
  await dialog.waitFor({ state: 'detached' }).catch(async (cause: unknown) => {
    throw new Error(`the dialog stays: ${await dialog.textContent()}`, { cause });
  });
}

/**
 * Replaces the VMID that the open dialog proposes. `fill` selects the text and then types, so a proposal that
 * arrived between the two would stay in the field beside the typed digits.
 */
export async function replaceProposedVmid(page: Page, vmid: number): Promise<void> {
  const field = page.getByRole('dialog').getByRole('spinbutton', { name: 'VMID' });
  await waitFor(async () => (await field.inputValue()) !== '', { timeout: 30, what: 'the proposed VMID' });
  await field.fill(String(vmid));
}

/** Opens a menu and clicks the item whose text starts with `item`. */
export async function chooseInMenu(page: Page, menu: string, item: string): Promise<void> {
  await page.getByRole('button', { name: menu, exact: true }).click();
  await page.getByRole('menuitem', { name: new RegExp(`^${item}`) }).click();
}

/** Waits for the open console to connect and returns its canvas. */
export async function connectedScreen(page: Page): Promise<Locator> {
  await page.getByRole('status').filter({ hasText: 'Connected' }).waitFor({ timeout: 30_000 });
  const canvas = page.getByTestId('vnc-screen').locator('canvas').first();
  await canvas.waitFor();
  return canvas;
}

/**
 * Waits until the console matches QEMU's screendump. On timeout, the error includes the last similarity
 * measured.
 */
export async function expectSameScreen(canvas: Locator, qmpPath: string): Promise<PictureSimilarity> {
  let last: PictureSimilarity | undefined;
  const same = await waitFor(
    async () => {
      last = await canvasSimilarity(canvas, qmpPath);
      return last.equal > 0.98 && last.equalContent > 0.98 ? last : undefined;
    },
    {
      timeout: 30,
      every: 500,
      what: () => `the guest's screen in the console; last ${JSON.stringify(last)}`,
    },
  );
  expect(same.equal).toBeGreaterThan(0.98);
  return same;
}

/** Returns the text of the terminal on the page, with trailing spaces trimmed from each line. */
export async function terminalText(page: Page): Promise<string> {
  const lines = await page.locator('.xterm-rows > div').allTextContents();
  return lines.map((line) => line.replaceAll('\u00a0', ' ').trimEnd()).join('\n');
}

export async function waitForTerminalText(page: Page, pattern: RegExp, timeout: number): Promise<string> {
  let text = '';
  await waitFor(
    async () => {
      text = await terminalText(page);
      return pattern.test(text);
    },
    { timeout, every: 500, what: () => `${pattern} in the terminal, which shows:\n${text}` },
  );
  return text;
}

/** Opens the Create page and follows one of its links, such as "Create VM". */
export async function chooseSource(page: Page, name: string): Promise<void> {
  await page.getByRole('button', { name: 'Create VM or container' }).click();
  await page.locator('.ry-sources').getByRole('link', { name, exact: true }).click();
}
