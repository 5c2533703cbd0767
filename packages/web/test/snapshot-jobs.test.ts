/** Browser tests, on the mock server, for snapshot jobs and the expiry of snapshots. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { isDryRun } from './browser.ts';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

async function submit(page: Page, name: string): Promise<Record<string, string>> {
  const [request] = await Promise.all([
    page.waitForRequest(
      (sent) => sent.method() !== 'GET' && sent.url().includes('snapshot') && !isDryRun(sent),
    ),
    page.getByRole('dialog').getByRole('button', { name, exact: true }).click(),
  ]);
  return Object.fromEntries(new URLSearchParams(request.postData() ?? ''));
}

test('the dialog for a new snapshot job shows the limits and proposes a retention', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/snapshots');
    const data = [{ kind: 'rollback', guests: [100], text: 'A limit of guest 100' }];
    await page.route(/json.*snapshot-limits/, (route) => route.fulfill({ json: { data } }));
    await page.getByRole('button', { name: 'Add snapshot job' }).click();
    await page.getByRole('dialog').getByLabel('Name').fill('often');
    await page.getByText('A limit of guest 100').waitFor();
    expect(await submit(page, 'Add')).toMatchObject({
      id: 'often',
      all: '1',
      retention: 'keep-last=4,keep-daily=3',
    });
  }));

test('the dialog for a new snapshot sends the chosen expiry', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/qemu/100/snapshots');
    await page.getByRole('button', { name: 'Take snapshot' }).last().click();
    await page.getByLabel('Delete automatically').selectOption('7d');
    expect(await submit(page, 'Take snapshot')).toMatchObject({ expire: '7d' });
  }));
