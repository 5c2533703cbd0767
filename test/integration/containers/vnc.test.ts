/** Tests the container console for clients that only support VNC, using real noVNC in a real browser. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { build } from 'esbuild';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { canvasPicture, openBrowser, openPage } from '../../support/browser/browser.ts';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { waitFor } from '../../support/node/wait.ts';
import { screenText } from '../../support/vm/screen-text.ts';

interface ConsoleProxy {
  readonly ticket: string;
  readonly port: number;
  readonly upid: string;
  readonly cert: string;
}

let lab: ContainerLab;
let browser: Browser;
let page: Page;
let canvas: Locator;
const vmid = 100;

beforeAll(async () => {
  lab = await openContainerLab('ctvnc1');
  browser = await openBrowser();
  await lab.create(vmid, { cmode: 'shell', start: 1 });
  page = await viewerPage();
}, 300_000);

afterAll(async () => {
  await browser?.close();
  await lab?.close();
});

/** Opens a logged-in page on the node's origin, with noVNC's `RFB` class and a `screen` element. */
async function viewerPage(): Promise<Page> {
  const { url } = lab.node;
  const { page, context } = await openPage(browser, { viewport: { width: 1000, height: 700 } });
  const [name = '', value = ''] = String(lab.admin.headers.Cookie).split(/=(.*)/s);
  await context.addCookies([{ name, value, url }]);
  // Load any document from the node, because the browser does not let a synthetic page connect to local
  // addresses.
  await page.goto(`${url}/api2/json/version`);
  await page.evaluate(
    `document.body.innerHTML = '<div id="screen" style="position: fixed; inset: 0"></div>'`,
  );
  const { outputFiles } = await build({
    stdin: { contents: "import RFB from '@novnc/novnc'; globalThis.RFB = RFB;", resolveDir: process.cwd() },
    bundle: true,
    format: 'esm',
    write: false,
    target: 'chrome110',
    logLevel: 'silent',
  });
  // noVNC uses top-level await, which is only allowed in modules and async functions.
  await page.evaluate(`(async () => { ${outputFiles[0]?.text} })()`);
  return page;
}

const requestConsole = (params: Record<string, number> = {}) =>
  lab.admin.call<ConsoleProxy>('POST', lab.path(vmid, '/vncproxy'), { websocket: 1, ...params });

/**
 * Connects noVNC to a console. Resolves once it is connected, and rejects with the reason if authentication
 * fails.
 */
async function connectViewer({ port, ticket }: ConsoleProxy, password = ticket): Promise<void> {
  const query = new URLSearchParams({ port: String(port), vncticket: ticket });
  const path = `/api2/json${lab.path(vmid, '/vncwebsocket')}?${query}`;
  await page.evaluate(`new Promise((done, refused) => {
    globalThis.vnc?.disconnect();
    globalThis.copied = '';
    const url = location.origin.replace('http', 'ws') + ${JSON.stringify(path)};
    const credentials = { password: ${JSON.stringify(password)} };
    globalThis.vnc = new RFB(document.getElementById('screen'), url, { credentials, wsProtocols: ['binary'] });
    vnc.addEventListener('connect', done);
    vnc.addEventListener('clipboard', ({ detail }) => { copied = detail.text; });
    vnc.addEventListener('securityfailure', ({ detail }) => refused(new Error(detail.reason)));
    vnc.addEventListener('disconnect', () => refused(new Error('disconnected')));
  })`);
  canvas = page.locator('#screen canvas');
}

async function waitForScreenText(pattern: RegExp): Promise<string> {
  let last = '';
  return waitFor(
    async () => {
      last = screenText(await canvasPicture(canvas));
      return pattern.test(last) ? last : undefined;
    },
    { timeout: 30, every: 200, what: () => `${pattern} on the screen; last:\n${last}` },
  );
}

const type = (text: string) => page.keyboard.type(text);

test('noVNC logs in with the ticket, sends a command and displays its output', async () => {
  const opened = await requestConsole({ width: 640, height: 400 });
  expect(opened.cert).toContain('BEGIN CERTIFICATE');
  await connectViewer(opened);
  await waitForScreenText(/#/);
  const { width, height } = await canvasPicture(canvas);
  expect([width, height]).toEqual([640, 400]);
  await canvas.click();
  await type('echo $((6*7)) $(hostname); stty size\n');
  await waitForScreenText(/^42 box100\n25 80$/m);
  expect(await lab.admin.get(`${lab.node.path}/tasks/${opened.upid}/status`)).toMatchObject({
    status: 'running',
    type: 'vncproxy',
    id: '100',
  });
});

test('passes Japanese characters, function keys and control keys to the terminal', async () => {
  // Wait for cat to start. Keys typed earlier would go to the shell.
  await type('clear; echo ready; cat\n');
  await waitForScreenText(/^ready\n/);
  // Send Unicode keysyms, as phone keyboards do, and then a dedicated kana keysym.
  for (const char of '日本語') await page.evaluate(`vnc.sendKey(0x01000000 + ${char.charCodeAt(0)})`);
  await page.evaluate('vnc.sendKey(0x04b1)');
  await page.keyboard.press('F5');
  await page.keyboard.press('Shift+ArrowUp');
  await type('\n');
  // The last key moves the cursor, which then covers the first character of the second line.
  await waitForScreenText(/^日本語ア\^\[\[15~\^\[\[1;2A\n.*本語ア/m);
  await page.keyboard.press('Control+c');
  await type('\n');
  await waitForScreenText(/\n~ # █$/);
});

test("resizes the terminal to the viewer's window", async () => {
  await page.evaluate('vnc.resizeSession = true');
  await waitFor(async () => (await canvasPicture(canvas)).width === 1000, {
    timeout: 10,
    what: 'the new size',
  });
  await type('clear; stty size\n');
  await waitForScreenText(/^43 125$/m);
});

test('copies selected text and pastes the clipboard only on request', async () => {
  await type('clear; echo some words\n');
  const lines = (await waitForScreenText(/^some words\n~ # █$/m)).split('\n');
  const y = lines.indexOf('some words') * 16 + 8;
  await page.mouse.move(4, y);
  await page.mouse.down();
  await page.mouse.move(30, y, { steps: 3 });
  await page.mouse.up();
  await waitFor(async () => (await page.evaluate('copied')) === 'some', {
    timeout: 10,
    what: 'the copied word',
  });
  await type('echo ');
  await page.evaluate("vnc.clipboardPasteFrom('from elsewhere')");
  await page.keyboard.press('Shift+Insert');
  await type('\n');
  await waitForScreenText(/^from elsewhere$/m);
});

/** Returns the PIDs of the console renderer processes of all nodes on this machine. */
const rendererPids = () =>
  readdirSync('/proc').filter((pid) => {
    if (!/^\d+$/.test(pid)) return false;
    try {
      return /^\/program\/bin\/node\0.*\/program\/console\.mjs/.test(
        readFileSync(`/proc/${pid}/cmdline`, 'utf8'),
      );
    } catch {
      return false;
    }
  });

test('parses client input in a sandbox without capabilities, host files or host network', () => {
  const [pid] = rendererPids();
  expect(pid).toBeDefined();
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  expect(status).toMatch(/^CapEff:\s+0+$/m);
  expect(status).toMatch(/^CapBnd:\s+0+$/m);
  expect(readdirSync(`/proc/${pid}/root`).sort()).toEqual(['dev', 'lib', 'lib64', 'proc', 'program', 'usr']);
  expect(readlinkSync(`/proc/${pid}/ns/net`)).not.toBe(readlinkSync('/proc/self/ns/net'));
});

test('rejects a SPICE request and points to vncproxy', async () => {
  const { status, reason } = await lab.admin.request('POST', lab.path(vmid, '/spiceproxy'));
  expect([status, reason]).toEqual([501, expect.stringMatching(/spiceproxy' not implemented: .*vncproxy/)]);
});

test('rejects a wrong password, and ends the console when the viewer disconnects or the container stops', async () => {
  const refused = await requestConsole();
  await expect(connectViewer(refused, 'wrong')).rejects.toThrow('wrong password');
  expect((await lab.admin.waitForTask(refused.upid, 20)).exitstatus).toBe('OK');
  const disconnected = await requestConsole();
  await connectViewer(disconnected);
  await page.evaluate('vnc.disconnect()');
  expect((await lab.admin.waitForTask(disconnected.upid, 20)).exitstatus).toBe('OK');
  const stopped = await requestConsole();
  await connectViewer(stopped);
  await lab.power(vmid, 'stop');
  expect((await lab.admin.waitForTask(stopped.upid, 20)).exitstatus).toBe('OK');
  expect((await lab.admin.request('POST', lab.path(vmid, '/vncproxy'))).reason).toBe('CT 100 not running');
});
