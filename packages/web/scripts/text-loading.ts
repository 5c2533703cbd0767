/**
 * Build plugin that loads each text before the code that uses it. It finds the keys in all modules that a dynamic
 * import brings in, and makes that import wait for their dictionary parts. No page has to name its parts, so none
 * can name too few. Without the plugin, as on the development server, main.tsx loads all parts.
 */
import { readFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import type { Plugin } from 'vite';
import { allParts, loadPart, type Part } from '../src/i18n/parts.ts';

const staticImport = /^(?:import|export) (?!type )(?:[^;']*? from )?'(\.[^']+\.tsx?)'/gm;
const dynamicImport = /(?<!typeof )\bimport\(\s*'(\.[^']+\.tsx?)',?\s*\)/g;
const quotedKey = /(?<=['"`])\w+\.[^'"`\s]+(?=['"`])/g;
/** The beginning of a computed key, such as `state.` in a template literal. */
const keyPrefix = /(?<=`)\w+\.[\w.-]*(?=\$\{)/g;
const loadsAllParts = 'loadTexts(allParts)';

const isTextModule = (file: string) => file.includes(`${sep}i18n${sep}`);

/** Returns a function that lists the parts, other than `base`, that a module and its static imports use. */
export async function partFinder(
  read = (file: string) => readFileSync(file, 'utf8'),
): Promise<(entry: string) => Part[]> {
  const partOf = new Map<string, Part>();
  // In reverse, so that `base` wins if two parts have a key.
  for (const part of allParts.toReversed())
    for (const key of Object.keys(await loadPart('en', part)))
      partOf.set(key.replace(/_(one|other)$/, ''), part);
  const scans = new Map<string, { imports: string[]; parts: Part[] }>();
  const scan = (file: string) => {
    const source = isTextModule(file) ? '' : read(file);
    const computed = (source.match(keyPrefix) ?? []).flatMap((prefix) =>
      [...partOf.keys()].filter((key) => key.startsWith(prefix)),
    );
    const result = {
      imports: [...source.matchAll(staticImport)].map(([, path = '']) => join(dirname(file), path)),
      parts: [...(source.match(quotedKey) ?? []), ...computed].flatMap((key) => partOf.get(key) ?? []),
    };
    scans.set(file, result);
    return result;
  };
  return (entry) => {
    const files = new Set([entry]);
    const used = new Set<Part>();
    for (const file of files) {
      const { imports, parts } = scans.get(file) ?? scan(file);
      for (const imported of imports) files.add(imported);
      for (const part of parts) used.add(part);
    }
    return allParts.filter((part) => part !== 'base' && used.has(part));
  };
}

/** `sources` is the folder of main.tsx. */
export function textLoading(sources: string): Plugin {
  let partsOf: (entry: string) => Part[];
  return {
    name: 'text-loading',
    apply: 'build',
    enforce: 'pre',
    buildStart: async () => {
      partsOf = await partFinder();
    },
    transform: (source, file) => {
      if (!file.startsWith(sources) || !/\.tsx?$/.test(file) || isTextModule(file)) return undefined;
      const code = source.replace(dynamicImport, (call, path: string) => {
        const parts = partsOf(join(dirname(file), path));
        return parts.length === 0 ? call : `withTexts$(${call}, ${JSON.stringify(parts)})`;
      });
      const i18n = relative(dirname(file), join(sources, 'i18n/index.ts'));
      const helper = code === source ? '' : `\nimport { withTexts as withTexts$ } from './${i18n}';\n`;
      const ownParts = () => `loadTexts(${JSON.stringify(partsOf(file))})`;
      return { code: code.replace(loadsAllParts, ownParts) + helper, map: null };
    },
  };
}
