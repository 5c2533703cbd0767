/** Browser test, on the mock server, for the removal of old kernels. */
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

test('a cleanup names the kernels that it removes and keeps, and is bound to that list', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/node/pve1/updates');
    await page.getByRole('button', { name: 'Clean up' }).click();
    await page.getByText('6.12.41+deb13-amd64, 6.12.40+deb13-amd64').waitFor();
    await page.getByText('Kept: fallback').waitFor();
    await page.route('**/apt/cleanup', (route) =>
      route.request().method() === 'POST' ? route.fulfill({ json: { data: null } }) : route.fallback(),
    );
    const [request] = await Promise.all([
      page.waitForRequest((sent) => sent.method() === 'POST' && sent.url().endsWith('/apt/cleanup')),
      page.getByRole('dialog').getByRole('button', { name: 'Clean up' }).click(),
    ]);
    expect(request.postData()).toContain('digest=c1');
  }));
