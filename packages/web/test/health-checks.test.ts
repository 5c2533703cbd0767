/** Browser test, on the mock server, for the list of health checks. */
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

test('shows a check with an informational finding as advice, on the affected node only', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/health?part=checks');
    const data = {
      status: 'ok',
      checks: ['pve1', 'pve2'].map((node) => ({ check: 'swap', node, status: 'ok', time: 1 })),
      findings: [{ id: 'swap', check: 'swap', node: 'pve2', severity: 'info', text: 'No swap', since: 1 }],
    };
    await page.route(/\/cluster\/health$/, (route) => route.fulfill({ json: { data } }));
    await page.reload();
    const rows = page.getByRole('row').filter({ hasText: 'swap' });
    await rows.nth(1).waitFor();
    expect(await rows.allTextContents()).toEqual([
      expect.stringContaining('Advice'),
      expect.stringContaining('Passed'),
    ]);
  }));
