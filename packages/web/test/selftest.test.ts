/** Browser test, on the mock server, for the self-test. */
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

test('downloads the last report, and starts the selected checks after showing their plan', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/health?part=selftest');
    await page.getByText('1 passed, 1 failed, 1 skipped').waitFor();
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.getByRole('button', { name: 'Download report' }).click(),
    ]);
    expect(download.suggestedFilename()).toBe('ryokan-selftest.json');

    await page.getByRole('button', { name: 'Run self-test' }).click();
    const dialog = page.getByRole('dialog');
    await dialog.locator('select').last().selectOption('migration');
    await dialog.getByText('Planned').first().waitFor();
    const [request] = await Promise.all([
      page.waitForRequest((sent) => sent.method() === 'POST' && sent.url().endsWith('/cluster/selftest')),
      dialog.getByRole('button', { name: 'Start test' }).click(),
    ]);
    expect(request.postData()).toContain('checks=migration');
  }));
