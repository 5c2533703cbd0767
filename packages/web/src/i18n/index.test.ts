import { beforeAll, expect, it, vi } from 'vitest';
import { currentLanguage, loadTexts, switchLanguage, translate, translateIfKnown } from './index.ts';

beforeAll(() => {
  vi.stubGlobal('document', { documentElement: { lang: '' } });
});

it('keeps the most recently selected language when an earlier one loads more slowly', async () => {
  await switchLanguage('en');
  await Promise.all([switchLanguage('ja'), switchLanguage('en')]);
  expect(currentLanguage()).toBe('en');
  expect(document.documentElement.lang).toBe('en');
}, 30_000);

it("loads a page's strings in the new language if the page opens during a language switch", async () => {
  await Promise.all([switchLanguage('ja'), loadTexts(['account'])]);
  expect(currentLanguage()).toBe('ja');
  expect(translateIfKnown('account.print')).toBe('印刷');
}, 30_000);

it('groups the digits of a count, but not those of a VMID', async () => {
  await switchLanguage('en');
  await loadTexts(['base']);
  expect(translate('task.runningCount', { count: 1234 })).toBe('1,234 running');
  expect(translate('guest.notFound', { vmid: 1234 })).toContain('1234');
}, 30_000);
