/** Reads the sources, because the components import style sheets and cannot be loaded outside a browser. */
import { expect, test } from 'vitest';

const sources = import.meta.glob<string>('./*.tsx', { query: '?raw', import: 'default', eager: true });

test('every table of the HA page wraps long names instead of truncating them', () => {
  const tables = Object.values(sources).flatMap((text) => text.match(/<DataTable<.*?rows=/gs) ?? []);
  expect(tables.length).toBeGreaterThan(0);
  expect(tables.filter((table) => !/\bwraps\b/.test(table))).toEqual([]);
});
