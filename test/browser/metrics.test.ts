/** Browser test for adding, editing and removing a metric server. */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import type { Browser } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openBrowser, openPage, screenshot } from '../support/browser/browser.ts';
import { logInByForm, pressInDialog } from '../support/browser/web-ui.ts';
import { startNode, type TestNode } from '../support/node/node.ts';

let node: TestNode;
let browser: Browser;

/** Like InfluxDB, answers the health check without a token. */
const influxdb = createServer((request, response) => {
  const isAllowed = request.url === '/health' || request.headers.authorization === 'Token right';
  request.resume().on('end', () => response.writeHead(isAllowed ? 204 : 401).end());
});

beforeAll(async () => {
  await once(influxdb.listen(0, '127.0.0.1'), 'listening');
  node = await startNode();
  browser = await openBrowser();
}, 600_000);

afterAll(async () => {
  await browser?.close();
  await node?.stop();
  influxdb.close();
});

test('shows that a token is refused, and that the metrics arrive once it is corrected', async () => {
  const { page } = await openPage(browser);
  page.setDefaultTimeout(60_000);
  await logInByForm(page, node);
  await page.goto(`${node.url}/datacenter/metrics`);
  const row = page.getByRole('row').filter({ hasText: 'flux' });
  const choose = async (name: string) => {
    await row.getByRole('button').last().click();
    await page.getByRole('menuitem', { name }).click();
  };

  await page.getByRole('button', { name: 'Add metric server' }).click();
  const port = String((influxdb.address() as AddressInfo).port);
  await page.locator('#influxdbproto').selectOption('http');
  await page.locator('#advanced').check();
  const fields = { id: 'flux', server: '127.0.0.1', port, bucket: 'one', token: 'wrong', timeout: '30' };
  for (const [id, text] of Object.entries(fields)) await page.locator(`#${id}`).fill(text);
  await screenshot(page, 'metric-server-dialog');
  await pressInDialog(page, 'Add');
  await row.getByText('the server refused the credentials').waitFor();
  await screenshot(page, 'metric-server-failing');

  await choose('Edit');
  await page.locator('#token').fill('right');
  await page.locator('#bucket').fill('');
  await pressInDialog(page, 'Save');
  await row.getByText('Sending').waitFor();
  const admin = await node.admin();
  expect(await admin.get('/cluster/metrics/server/flux')).not.toHaveProperty('bucket');

  await choose('Remove');
  await pressInDialog(page, 'Remove');
  await page.getByText('No metric servers').waitFor();
  await page.getByRole('link', { name: 'Prometheus' }).click();
  await page.getByText(`127.0.0.1:${node.port}`).waitFor();
  await screenshot(page, 'metrics-prometheus');
});
