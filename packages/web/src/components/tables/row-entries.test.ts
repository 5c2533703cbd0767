import { expect, test } from 'vitest';
import type { Translate } from '../../i18n/index.ts';
import { editAndRemoveEntries } from './row-entries.ts';

test('reports the chosen entry, and marks only the removal as dangerous', () => {
  const chosen: string[] = [];
  const entries = editAndRemoveEntries(String as Translate, (mode) => chosen.push(mode));
  for (const { onClick } of entries) onClick();
  expect(chosen).toEqual(['edit', 'remove']);
  expect(entries.filter(({ danger }) => danger).map(({ label }) => label)).toEqual(['action.remove']);
});
