import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { inProject } from '../checkout.ts';

/**
 * Returns the API areas that have missing operations. The large `cluster` area is split into parts such as
 * `cluster/ha`.
 */
function incompleteAreas(): string[] {
  const page = readFileSync(inProject('docs', 'generated', 'api-coverage.md'), 'utf8');
  const rows = [...page.matchAll(/^\| ([a-z/-]+) \| (\d+) \| (\d+) \|$/gm)];
  const areas = rows
    .filter(([, area, there, all]) => area !== 'all' && area !== 'cluster' && Number(there) < Number(all))
    .map(([, area]) => String(area));
  const missing = page.slice(page.indexOf('## Not there yet'));
  const ofCluster = [...missing.matchAll(/^- `[A-Z]+ \/(cluster\/[a-z-]+)/gm)].map(([, area]) =>
    String(area),
  );
  return [...new Set([...areas, ...ofCluster])].sort();
}

/** Returns the areas that the guide lists as missing, together with a reason. */
function listedAreas(): string[] {
  const guide = readFileSync(inProject('docs', 'guide', 'compatibility.md'), 'utf8');
  const table = guide.slice(guide.indexOf('## What is missing'));
  return [...table.matchAll(/^\| ([a-z/, -]+) \| [^|]+ \|$/gm)]
    .flatMap(([, areas = '']) => areas.trim().split(', '))
    .filter((area) => area !== 'area')
    .sort();
}

test('the compatibility guide lists each incomplete API area exactly once, and no other areas', () => {
  const incomplete = incompleteAreas();
  expect(incomplete.length).toBeGreaterThan(0);
  expect(listedAreas()).toEqual(incomplete);
});
