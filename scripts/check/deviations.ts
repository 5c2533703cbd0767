/** Checks that docs/testing.md lists every setting in which tests or labs differ from an installed node. */
import { readFileSync } from 'node:fs';
import { labTuning } from '@ryokan/server/ceph/lab-tuning.ts';
import { inProject } from '../checkout.ts';
import { readSource, sourceFiles } from '../test/source-tree.ts';
import { isTestCode, type SourceFile } from './imports.ts';

const heading = '## Deviations from the shipped defaults';

const namesIn = (files: readonly SourceFile[], pattern: RegExp) =>
  files.flatMap(({ text }) => text.match(pattern) ?? []);

/** Returns the product's variables and the Ceph options that test setups use and that `page` does not list. */
export function unlistedDeviations(sources: readonly SourceFile[], page: string): string[] {
  const below = (pattern: RegExp) => sources.filter(({ path }) => pattern.test(path));
  const product = below(/^packages\/\w+\/src\//).filter(({ path }) => !isTestCode(path));
  const readByProduct = new Set(namesIn(product, /(?<=env\.|env\[')RYOKAN_\w+/g));
  const setups = below(
    /^(test\/|bench\/|scripts\/test\/|packages\/admin\/src\/lab\/|packages\/web\/test\/|vitest\.)/,
  );
  const used = [
    ...namesIn(setups, /RYOKAN_\w+/g).filter((name) => readByProduct.has(name)),
    ...namesIn(
      below(/^(bench|test\/lab|test\/support\/ceph)\//),
      /\b(?:osd|mon|mgr|mds|bluestore)_\w+(?= = )/g,
    ),
    ...Object.keys(labTuning),
  ];
  const section = page.split(heading)[1]?.split('\n## ')[0] ?? '';
  return [...new Set(used)].filter((name) => !section.includes(`\`${name}\``));
}

export async function checkDeviations(): Promise<string | undefined> {
  const sources = sourceFiles()
    .filter((path) => /\.(ts|sh)$/.test(path))
    .map((path) => ({ path, text: readSource(path) }));
  const unlisted = unlistedDeviations(sources, readFileSync(inProject('docs/testing.md'), 'utf8'));
  if (unlisted.length === 0) return undefined;
  return `Tests or labs set ${unlisted.join(', ')}. Use the default, or give the reason in docs/testing.md under '${heading}'`;
}
