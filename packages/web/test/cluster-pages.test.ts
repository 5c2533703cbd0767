/** The part of the page sweep that needs a cluster, which the mock server provides. See test/browser/pages.test.ts. */
import { expect, test } from 'vitest';
import { contrastingVariants, inspectPage } from '../../../test/support/browser/page-problems.ts';
import { browserWithPages } from './browser-with-pages.ts';
import { clusterPages } from './cluster-pages.ts';

const { open, withServer } = browserWithPages();
const [english, japanese] = contrastingVariants;

test.each(clusterPages)('finds no problems on the page $name', (scenario) =>
  withServer(20, async (server) => {
    const variants = clusterPages.indexOf(scenario) % 2 === 0 ? english : japanese;
    const { page } = await open(server, scenario.path, variants[0].viewport);
    const faults = await inspectPage(page, scenario, variants);
    expect([...faults, ...(await page.pageErrors()).map(String)]).toEqual([]);
  }),
);

test('warns in the reboot dialog if the cluster would lose its quorum', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/summary');
    const data = { warning: "Without node 'pve1', the cluster loses its quorum." };
    await page.route('**/nodes/pve1/quorum-impact*', (route) => route.fulfill({ json: { data } }));
    await page.getByRole('button', { name: 'Power', exact: true }).click();
    await page.getByRole('menuitem', { name: 'Reboot' }).click();
    await expect
      .poll(() => page.getByRole('dialog').textContent(), { timeout: 20_000 })
      .toContain(data.warning);
  }));
