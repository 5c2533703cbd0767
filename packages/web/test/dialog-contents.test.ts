/** Browser tests, on the mock server, for the choices and labels that dialogs and consoles show. */
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { browserWithPages } from './browser-with-pages.ts';

const { open, withServer } = browserWithPages();

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });

test('marks the placeholder of a webhook body as an example', () =>
  withServer(20, async (server) => {
    const { page } = await open(server, '/datacenter/notifications');
    await button(page, 'Add target').click();
    await page.getByRole('dialog').getByRole('combobox').first().selectOption('webhook');
    expect(await page.getByRole('textbox', { name: 'Body' }).getAttribute('placeholder')).toBe(
      'Empty by default. Example: { "text": {{ json message }} }',
    );
  }));
