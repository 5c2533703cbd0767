/** Tests the help link of the Web UI and the rendered manual in a browser. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();
const axeSource = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8');

test('opens the matching page of the manual, which is accessible and fits a phone', async () => {
  await withServer(10, async (server) => {
    const { page } = await open(server, '/datacenter/pools');
    const [manual] = await Promise.all([
      page.context().waitForEvent('page'),
      page.getByRole('link', { name: 'Manual for this page' }).click(),
    ]);
    await manual.getByRole('heading', { name: 'Pools' }).waitFor();
    expect(manual.url()).toBe(`${server.url}/manual/users.html#pools`);

    await manual.getByRole('link', { name: '日本語' }).click();
    await manual.getByRole('heading', { name: 'プール' }).waitFor();
    await manual.waitForLoadState();
    await manual.evaluate(axeSource);
    const violations = 'axe.run().then(({ violations }) => violations.map(({ id }) => id))';
    expect(await manual.evaluate(violations)).toEqual([]);
    await manual.setViewportSize({ width: 390, height: 844 });
    expect(await manual.evaluate(() => document.documentElement.scrollWidth)).toBeLessThanOrEqual(390);
  });
});

test('searches the manual in Japanese', async () => {
  await withServer(10, async (server) => {
    const { page } = await open(server, '/datacenter/pools');
    await page.goto(`${server.url}/manual/snapshots.ja.html`);
    await page.getByRole('heading', { level: 1, name: 'スナップショット' }).waitFor();
    await page.getByRole('searchbox').fill('リムーバブル');
    await page.getByRole('search').getByRole('link').first().click();
    await page.getByRole('heading', { level: 2, name: 'リムーバブル' }).waitFor();
    expect(decodeURI(page.url())).toBe(
      `${server.url}/manual/backup-storage.ja.html#リムーバブルディスクへのバックアップ`,
    );
  });
});
