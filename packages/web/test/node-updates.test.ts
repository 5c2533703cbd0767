/** Browser test, on the mock server, for the Updates page of a node while apt is still working. */
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

const update = { Package: 'earlier-package', Version: '2', Arch: 'all', Origin: 'Debian', Title: '' };

test('shows the previous check as such, and never an empty list, until apt has finished', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/summary');
    let finishApt = () => {};
    const apt = new Promise<void>((resolve) => {
      finishApt = resolve;
    });
    let lastCheck = {};
    await page.route('**/apt/status', (route) => apt.then(() => route.continue()).catch(() => {}));
    await page.route('**/apt/last-check', (route) => route.fulfill({ json: { data: lastCheck } }));
    const url = page.url().replace(/summary$/, 'updates');
    const install = page.getByRole('button', { name: /^Install/ });
    for (lastCheck of [{}, { time: 1, updates: [] }, { time: 1, updates: [update] }]) {
      await page.goto(url);
      await page.getByText('Checking for updates').waitFor();
      expect(await page.getByText('No updates available').count()).toBe(0);
      expect(await install.count()).toBe(0);
    }
    await page.getByText('Result of the previous check').waitFor();
    await page.getByText('earlier-package').waitFor();
    finishApt();
    await install.waitFor();
    expect(await page.getByText('earlier-package').count()).toBe(0);
  }));
