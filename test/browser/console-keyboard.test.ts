/** Types into the console of a real VM, in Chromium and Firefox, and reads the scan codes that the guest receives. */
import { existsSync } from 'node:fs';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { type Browser, firefox, type Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, screenshot } from '../support/browser/browser.ts';
import { connectedScreen, logInByForm, pressInDialog } from '../support/browser/web-ui.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

const firefoxPath = process.env.FIREFOX ?? '/usr/bin/firefox-esr';
/** Boot code that stores 0xff at 0x8000, followed by each byte from the keyboard controller. */
const recorder = 'fa31c08ec0bf0080fcb0ffaae464a80174fae460aaebf5';
const patience = { timeout: 60_000, interval: 500 };

let node: TestNode;
let admin: ApiSession;
let folder: string;

beforeAll(async () => {
  folder = await mkdtemp('/tmp/rykeys-');
  await chmod(folder, 0o755);
  const disk = Buffer.alloc(1 << 20);
  disk.write(recorder, 'hex');
  disk.write('55aa', 510, 'hex');
  await writeFile(`${folder}/keys.raw`, disk);
  node = await startNode({ name: 'keys1' });
  admin = await node.admin();
}, 180_000);

afterAll(async () => {
  await node?.stop();
  await rm(folder, { recursive: true, force: true });
});

/** Opens the console of a new VM. `expectCodes` waits for the next scan codes, in which a release has bit 7 set. */
async function withConsole(
  browser: Browser,
  vmid: number,
  options: readonly string[],
  use: (page: Page, expectCodes: (codes: string) => Promise<void>) => Promise<void>,
): Promise<void> {
  const path = `${node.path}/qemu/${vmid}`;
  const received = async () => {
    const dump = String(await admin.call('POST', `${path}/monitor`, { command: 'xp /128xb 0x8000' }));
    return dump.match(/(?<=0x)(?!00)[0-9a-f]{2}\b/g)?.join(' ');
  };
  const expected: string[] = [];
  const expectCodes = async (codes: string) => {
    expected.push(codes);
    await expect.poll(received, patience).toBe(expected.join(' '));
  };
  try {
    const disk = ['--ide0', `local:0,import-from=${folder}/keys.raw`, '--boot', 'order=ide0'];
    await node.cli('qm', 'create', String(vmid), '--memory', '64', ...disk, ...options);
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    page.setDefaultTimeout(patience.timeout);
    await logInByForm(page, node);
    await admin.run('POST', `${path}/status/start`);
    await page.goto(`${node.url}/qemu/${vmid}/console`);
    await connectedScreen(page);
    await expectCodes('ff');
    await use(page, expectCodes);
  } finally {
    await browser.close();
    await admin.run('POST', `${path}/status/stop`);
  }
}

async function paste(page: Page, text: string, layout?: string): Promise<void> {
  await page.getByRole('button', { name: 'Paste text' }).click();
  await page.locator('#paste-text').fill(text);
  if (layout) await page.locator('#paste-layout').selectOption(layout);
  await pressInDialog(page, 'Type text');
}

test('pasted text and the keyboard of a phone follow the layout of the running VM', async () => {
  await withConsole(await openBrowser(), 100, ['--keyboard', 'ja'], async (page, expectCodes) => {
    await paste(page, '@:A_~\\|');
    await expectCodes('1a 9a 28 a8 2a 1e 9e aa 2a 73 f3 aa 2a 0d 8d aa 73 f3 2a 7d fd aa');

    await page.setViewportSize({ width: 390, height: 800 });
    const tap = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await tap('Keyboard');
    await page.keyboard.insertText('@');
    await page.keyboard.press('Backspace');
    await tap('Ctrl');
    await page.keyboard.insertText('c');
    await tap('↑');
    await expectCodes('1a 9a 0e 8e 1d 2e ae 9d e0 48 e0 c8');

    const input = await page.context().newCDPSession(page);
    await input.send('Input.imeSetComposition', { text: 'l', selectionStart: 1, selectionEnd: 1 });
    await expectCodes('26 a6');
    await page.keyboard.insertText('ls');
    await page.keyboard.press('Enter');
    await expectCodes('1f 9f 1c 9c');
    await screenshot(page, 'e2e/console-phone');
  });
}, 300_000);

test('Firefox logs in, types into the console and pastes with a chosen layout', async ({ skip }) => {
  skip(!existsSync(firefoxPath), 'Firefox is missing: install firefox-esr, or set FIREFOX to its path');
  // This channel drives an unmodified Firefox through WebDriver BiDi.
  const browser = await firefox.launch({
    channel: 'moz-firefox',
    executablePath: firefoxPath,
    env: { ...process.env, HOME: folder },
    // Only loopback stays reachable, so that Firefox contacts none of its own services.
    firefoxUserPrefs: { 'network.dns.disabled': true },
  });
  await withConsole(browser, 101, [], async (page, expectCodes) => {
    await page.keyboard.type('ls');
    await expectCodes('26 a6 1f 9f');
    await paste(page, 'z@', 'de');
    await expectCodes('15 95 e0 38 10 90 e0 b8');
  });
}, 300_000);
