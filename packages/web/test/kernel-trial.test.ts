/** Browser test, on the mock server, for the notice about a new kernel. */
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

test('a failed kernel can be tried again, and is accepted only after a confirmation', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/summary');
    let state = 'failed';
    await page.route('**/apt/status', async (route) => {
      const { data } = await (await route.fetch()).json();
      await route.fulfill({
        json: { data: { ...data, 'kernel-trial': state, 'kernel-notice': `Kernel is ${state}` } },
      });
    });
    await page.route('**/apt/*-kernel', (route) => {
      state = route.request().url().endsWith('accept-kernel') ? 'accepted' : 'pending';
      return route.fulfill({ json: { data: null } });
    });
    await page.goto(page.url().replace(/summary$/, 'updates'));
    await page.getByRole('button', { name: 'Accept kernel' }).click();
    expect(state).toBe('failed');
    await page.getByRole('dialog').getByRole('button', { name: 'Accept kernel' }).click();
    await page.getByText('Kernel is accepted').waitFor();
    await page.getByRole('button', { name: 'Try at the next reboot' }).click();
    await page.getByText('Kernel is pending').waitFor();
  }));
