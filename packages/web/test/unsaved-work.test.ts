/** Browser tests, on the mock server, for keys that must not discard input, end an upload or run a command. */
import type { Locator, Page, Route } from 'playwright-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();
const button = (scope: Page | Locator, name: string) =>
  scope.getByRole('button', { name, exact: true }).first();

test('Esc asks before it discards input, and does nothing during a composition', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/snapshots');
    const dialog = page.getByRole('dialog');
    const name = dialog.getByLabel('Name');
    await button(page, 'Add snapshot job').click();
    // Safari marks the last key of a composition only by its code.
    for (const mark of [{ isComposing: true }, { keyCode: 229 }])
      await name.dispatchEvent('keydown', { key: 'Escape', ...mark });
    await name.press('Escape');
    await dialog.waitFor({ state: 'detached' });

    await button(page, 'Add snapshot job').click();
    await name.fill('often');
    await page.keyboard.press('Escape');
    await dialog.getByText('Discard your input?').waitFor();
    await page.keyboard.press('Escape');
    await button(dialog, 'Add').waitFor();
    await page.keyboard.type('er');
    expect(await name.inputValue()).toBe('oftener');
    await button(dialog, 'Close').click();
    await button(dialog, 'Discard').click();
    await dialog.waitFor({ state: 'detached' });

    await page.keyboard.press('Control+k');
    const search = page.locator('#palette-input');
    await search.fill('100');
    await search.dispatchEvent('keydown', { key: 'Enter', keyCode: 229 });
    await search.fill('101');
    expect(page.url()).toContain('/datacenter/snapshots');
  }));

test('uploads continue on other pages, can be canceled there and report their results', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/storage/pve1/local/iso');
    const dialog = page.getByRole('dialog');
    const requests: Route[] = [];
    await page.route('**/local/upload', (route) => void requests.push(route));
    for (const [index, name] of ['good.iso', 'bad.iso', 'unwanted.iso'].entries()) {
      await button(page, 'Upload').click();
      const file = { name, mimeType: 'application/octet-stream', buffer: Buffer.from('data') };
      await dialog.getByTestId('upload-file').setInputFiles(file);
      await button(dialog, 'Upload').click();
      await expect.poll(() => requests.length, { timeout: 30_000 }).toBe(index + 1);
      await page.keyboard.press('Escape');
      await dialog.waitFor({ state: 'detached' });
    }
    await page.getByRole('link', { name: 'Summary' }).click();
    const asksBeforeLeaving = () =>
      page.evaluate("!dispatchEvent(new Event('beforeunload', { cancelable: true }))");
    expect(await asksBeforeLeaving()).toBe(true);
    await button(page.locator('.ry-upload', { hasText: 'unwanted.iso' }), 'Cancel upload').click();
    await requests[0]?.fulfill({ json: { data: null } });
    await page.getByText('good.iso has been uploaded').waitFor();
    await requests[1]?.abort();
    await page.getByText('The upload of bad.iso failed').first().waitFor();
    expect(await page.locator('.ry-upload').count()).toBe(0);
    expect(await asksBeforeLeaving()).toBe(false);
  }));
