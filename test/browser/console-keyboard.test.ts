/** Types into the console of a real VM, in Chromium and Firefox, and reads the scan codes that the guest receives. */
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { openBrowser, screenshot } from '../support/browser/browser.ts';
import { webDriverKeys, withFirefox } from '../support/browser/firefox.ts';
import { logInByForm, pressInDialog } from '../support/browser/web-ui.ts';
import type { ApiSession } from '../support/node/api-session.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

/** Boot code that stores 0xff at 0x8000, followed by each byte from the keyboard controller. It polls at each timer tick. */
const recorder = 'fa31c08ec0bf0080fcb0fee621fbb0ffaae464a8017503f4ebf7e460aaebf2';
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

/**
 * Starts a VM, and returns a function that waits for its next scan codes. A release has bit 7 set. Send at most 16
 * codes at a time, which is what the keyboard buffers while a busy machine keeps the guest waiting.
 */
async function startRecorder(vmid: number, ...options: string[]) {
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
  const disk = ['--ide0', `local:0,import-from=${folder}/keys.raw`, '--boot', 'order=ide0'];
  await node.cli('qm', 'create', String(vmid), '--memory', '64', '--start', '1', ...disk, ...options);
  onTestFinished(async () => void (await admin.run('POST', `${path}/status/stop`)));
  await expectCodes('ff');
  return expectCodes;
}

async function paste(page: Page, text: string): Promise<void> {
  await page.getByRole('button', { name: 'Paste text' }).click();
  await page.locator('#paste-text').fill(text);
  await pressInDialog(page, 'Type text');
}

test('pasted text and the keyboard of a phone follow the layout of the running VM', async () => {
  const expectCodes = await startRecorder(100, '--keyboard', 'ja');
  const browser = await openBrowser();
  onTestFinished(() => browser.close());
  const page = await browser.newPage({ ignoreHTTPSErrors: true });
  page.setDefaultTimeout(patience.timeout);
  await logInByForm(page, node);
  await page.goto(`${node.url}/qemu/100/console`);
  await paste(page, '@:A_');
  await expectCodes('1a 9a 28 a8 2a 1e 9e aa 2a 73 f3 aa');
  await paste(page, '~\\|');
  await expectCodes('2a 0d 8d aa 73 f3 2a 7d fd aa');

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
  const screen = await page.getByTestId('vnc-screen').boundingBox();
  expect(screen && screen.y + screen.height, 'the screen ends above the keyboard').toBeLessThan(450);
});

test('Firefox logs in, types into the console and pastes with a chosen layout', async () => {
  const expectCodes = await startRecorder(101);
  const { tab, enter } = webDriverKeys;
  await withFirefox(async (page) => {
    await page.goto(node.url);
    await page.find('//option[@value="pve"]');
    await page.click('//*[@id="user"]');
    await page.type('admin@pve');
    await page.click('//*[@id="password"]');
    await page.type(`${await node.adminPassword()}${enter}`);
    await page.find('//*[@class="ry-frame"]');
    await page.goto(`${node.url}/qemu/101/console`);
    await page.find('//*[@role="status"][.="Connected"]');
    await page.type('ls');
    await expectCodes('26 a6 1f 9f');
    await page.click('//button[.="Paste text"]');
    await page.click('//*[@id="paste-text"]');
    await page.type(`z@${tab}de`);
    await page.click('//button[.="Type text"]');
    await expectCodes('15 95 e0 38 10 90 e0 b8');
  });
});
