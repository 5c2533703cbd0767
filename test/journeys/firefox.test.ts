/** The first steps in Firefox: the certificate, a login, a launch, both consoles, and a proxy that refuses them. */
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, request } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type FirefoxTab, webDriverKeys, withFirefox } from '../support/browser/firefox.ts';
import { ensureTiny } from '../support/images/built-in-image.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;

const timeout = 400_000;
const patience = { timeout: 60_000, interval: 500 };
const password = 'long enough';
const { enter } = webDriverKeys;
const connected = '//*[@role="status"][.="Connected"]';
const pki = (name: string) => join(node.dataDir, 'pki', name);
const terminalShows = (text: string) => `//*[contains(@class, "xterm-rows")][contains(., "${text}")]`;

beforeAll(async () => {
  await ensureTiny();
  node = await startNode({ natBridge: true, controlGroups: true });
}, 900_000);

afterAll(() => node?.stop());

/** A click could miss the field while its dialog still grows, and the keys would then go to another control. */
async function fill(page: FirefoxTab, id: string, text: string): Promise<void> {
  await page.find(`//*[@id="${id}"]`);
  const focus = `document.getElementById('${id}').focus(); document.activeElement.id`;
  await expect.poll(() => page.evaluate(focus), patience).toBe(id);
  await page.type(text);
}

async function logIn(page: FirefoxTab, url: string): Promise<void> {
  await page.goto(url);
  await page.find('//option[@value="pve"]');
  await fill(page, 'user', 'admin@pve');
  await fill(page, 'password', `${await node.adminPassword()}${enter}`);
  await page.find('//*[@class="ry-frame"]');
}

async function launch(page: FirefoxTab, image: string, name: string): Promise<void> {
  await page.goto(`${node.url}/create/launch`);
  await page.select('//select[@id="image"]', image);
  await fill(page, 'name', name);
  await fill(page, 'password', password);
  await page.click('//*[@role="dialog"]//button[.="Launch"][not(@disabled or @aria-disabled="true")]');
  await page.find(`//*[@role="dialog"][contains(., "(${name})")]`);
}

test('launches a VM and a container with a trusted authority, and uses both consoles', { timeout }, () =>
  withFirefox(async (page) => {
    await logIn(page, node.url);
    await launch(page, 'qemu/tiny', 'web');
    await page.goto(`${node.url}/qemu/100/console`);
    await page.find(connected);
    const hasPicture = `((canvas) => canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height).data
      .some((value, at) => at % 4 < 3 && value > 100))(document.querySelector('.ry-screen canvas'))`;
    await expect.poll(() => page.evaluate(hasPicture), patience).toBe(true);

    await launch(page, 'lxc/tiny', 'box');
    await page.goto(`${node.url}/lxc/101/console`);
    await page.find(connected);
    await page.type(enter);
    await page.find(terminalShows('login:'));
    await page.type(`root${enter}`);
    await page.find(terminalShows('Password:'));
    await page.type(`${password}${enter}`);
    await page.find(terminalShows('#'));
    await page.type(`expr 4200 + 42${enter}`);
    await page.find(terminalShows('4242'));
  }, pki('ca.pem')),
);

/** Starts a reverse proxy in front of the node that passes no WebSockets, and counts those that it refuses. */
async function startProxy() {
  const [cert, key, ca] = await Promise.all(
    ['node.pem', 'node.key', 'ca.pem'].map((name) => readFile(pki(name))),
  );
  const server = createServer({ cert, key }, (incoming, response) => {
    const { method, headers, url: path } = incoming;
    const upstream = request(node.url, { method, headers, path, ca, agent: false }, (answer) => {
      response.writeHead(answer.statusCode ?? 502, answer.headers).flushHeaders();
      answer.pipe(response);
    });
    response.on('close', () => upstream.destroy());
    incoming.pipe(upstream.on('error', () => response.destroy()));
  });
  const proxy = { url: '', refused: 0 };
  server.on('upgrade', (_request, socket) => {
    proxy.refused++;
    socket.on('error', () => socket.destroy()).end('HTTP/1.1 403 Forbidden\r\n\r\n');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  proxy.url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return proxy;
}

test('both consoles stop reconnecting and say why when a proxy refuses WebSockets', { timeout }, async () => {
  const proxy = await startProxy();
  await withFirefox(async (page) => {
    await logIn(page, proxy.url);
    for (const guest of ['qemu/100', 'lxc/101']) {
      proxy.refused = 0;
      await page.goto(`${proxy.url}/${guest}/console`);
      await page.find('//*[@role="alert"][contains(., "WebSocket")]//button[.="Download authority"]');
      await page.find('//*[@role="status"][.="Disconnected"]');
      expect(proxy.refused).toBe(3);
    }
  }, pki('ca.pem'));
});

test('offers an exception for a renewed authority, while it trusts the old one', { timeout }, async () => {
  await node.cli('pvenode', 'cert', 'reissue', '--authority', '1');
  const renewed = await readFile(pki('ca.pem'), 'utf8');
  await expect.poll(() => readFile(pki('served.pem'), 'utf8'), patience).toContain(renewed);
  await withFirefox(async (page) => {
    // Firefox offers no exception for SEC_ERROR_BAD_SIGNATURE, which an authority of the same name causes.
    await expect(page.goto(node.url)).rejects.toThrow('SEC_ERROR_UNKNOWN_ISSUER');
  }, pki('ca.pem.replaced'));
});
