/** Tests how the Web UI shows a guest that HA has frozen, on the mock server. */
import type { Page } from 'playwright-core';
import { test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();
const reason = 'The node lost contact with the cluster.';

/** Adds the fields of a freeze to the rows of guest 100. */
function reportFreeze(page: Page, isFrozen: 0 | 1) {
  const freeze = {
    'ha-frozen': isFrozen,
    'ha-freeze-start': Math.floor(Date.now() / 1000) - 42,
    'ha-freeze-seconds': 42,
    'ha-freeze-reason': reason,
  };
  return page.route(/\/cluster\/(resources|ha\/status\/current)/, async (route) => {
    const { data } = await (await route.fetch()).json();
    for (const row of data) if (row.vmid === 100 || row.sid === 'vm:100') Object.assign(row, freeze);
    await route.fulfill({ json: { data } });
  });
}

test.each([
  ['is', 1, /Frozen by HA since .*42/, 'continues when the node reconnects'],
  ['was', 0, /Was frozen by HA for 42/, 'continued without a restart'],
] as const)('says that a guest %s frozen, why and for how long', async (_verb, isFrozen, title, advice) => {
  await withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/summary');
    await reportFreeze(page, isFrozen);
    await page.goto(new URL('/qemu/100/summary', page.url()).href);
    await page.getByText(title).first().waitFor();
    await page.getByText(reason).filter({ hasText: advice }).waitFor();
    const state = page.getByRole('main').getByText('Frozen by HA', { exact: true }).first();
    await state.waitFor({ state: isFrozen ? 'visible' : 'detached' });
    await page.goto(new URL('/datacenter/ha', page.url()).href);
    await page.getByText(title).first().waitFor();
  });
});
