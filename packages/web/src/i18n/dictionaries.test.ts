import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { partFinder } from '../../scripts/text-loading.ts';
import { allParts, loadPart } from './parts.ts';

const english = await loadFullDictionary('en');
const japanese = await loadFullDictionary('ja');

async function loadFullDictionary(language: 'en' | 'ja'): Promise<Readonly<Record<string, string>>> {
  return Object.assign({}, ...(await Promise.all(allParts.map((part) => loadPart(language, part)))));
}

/** Strips the plural suffix, because English has two plural forms and Japanese has one. */
const base = (key: string) => key.replace(/_(one|other)$/, '');
const bases = (dictionary: Readonly<Record<string, string>>) =>
  [...new Set(Object.keys(dictionary).map(base))].sort();
const placeholders = (text: string) => [...text.matchAll(/\{\{(\w+)\}\}/g)].map((match) => match[1]).sort();

const root = join(import.meta.dirname, '..');

/** Source file contents, keyed by path relative to src. */
const sources = new Map(
  readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((name) => /\.tsx?$/.test(name) && !name.startsWith('i18n/') && !name.includes('.test.'))
    .map((name) => [name, readFileSync(join(root, name), 'utf8')]),
);

describe('dictionaries', () => {
  it('have the same keys in English and Japanese', () => {
    expect(bases(japanese)).toEqual(bases(english));
  });
  it('have the same placeholders in English and Japanese', () => {
    const different = Object.entries(japanese).filter(([key, text]) => {
      const other = english[key] ?? english[`${base(key)}_other`] ?? '';
      return placeholders(text).join() !== placeholders(other).join();
    });
    expect(different).toEqual([]);
  });
  it('have two plural forms in English and one in Japanese', () => {
    const plurals = Object.keys(english).filter((key) => key.endsWith('_other'));
    expect(plurals.filter((key) => !(`${base(key)}_one` in english))).toEqual([]);
    expect(Object.keys(japanese).filter((key) => key.endsWith('_one'))).toEqual([]);
  });
  it('have no unused keys', () => {
    const quoted = new Set([...sources.values()].join('\n').match(/(?<=')[^'\s]+(?=')/g));
    expect(bases(english).filter((key) => !quoted.has(key))).toEqual([]);
  });
  it('have no final colon in a string to which the code appends a colon', () => {
    const calls = [...sources.values()].join('\n').matchAll(/\{(?:t|translate)\('([^']+)'[^()]*\)\}:/g);
    const keys = [...calls].map(([, key = '']) => key);
    const endsInColon = (text = '') => /[:：]\s*$/.test(text);
    expect(keys.filter((key) => endsInColon(english[key]) || endsInColon(japanese[key]))).toEqual([]);
  });
  it('are not used with a computed key that the build cannot find', () => {
    const computed = /\b(?:t|translate|translateIfKnown)\(`(?!\w+\.)/;
    expect([...sources].filter(([, text]) => computed.test(text)).map(([name]) => name)).toEqual([]);
  });
  it('have all texts of the frame and the login page in the base part', async () => {
    expect((await partFinder())(join(root, 'main.tsx'))).toEqual([]);
  });
  it('have no untranslated Japanese entries, except for names', () => {
    const same = Object.entries(japanese).filter(
      ([key, text]) => text === english[key] && !/^[A-Z0-9{}:/ .+-]*$/.test(text),
    );
    expect(same).toEqual([]);
  });
});
