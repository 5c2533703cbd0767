/** Property-based tests of the readers of all config files. The seeds are fixed, so every run tests the same cases. */
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { describe, expect, test } from 'vitest';
import { parseUserConfig } from '../access/user-config.ts';
import { bytesOfText, textOfBytes } from '../config-store/documents/file-content.ts';
import { changeOptions, readOptions } from '../config-store/documents/options-document.ts';
import {
  changeSections,
  formatSections,
  parseSections,
  scanSections,
} from '../config-store/documents/section-document.ts';
import { MemoryStore } from '../config-store/memory-store.ts';
import { salvageConfigFile } from '../guests/core/config/config-file.ts';
import { parseDocument } from '../network/firewall/document.ts';
import { isOn, parseStorageConfig } from '../storage/core/config/storage-config.ts';
import { sectionFormats } from './section-formats.ts';
import { sampleFiles } from './testing/sample-files.fixture.ts';
import { fileProblems } from './validate.ts';

const runs = 40;

function generator(seed: number) {
  const random = seededRandom(seed * 7919);
  const below = (limit: number) => Math.floor(random() * limit);
  const pick = <T>(items: readonly T[]): T => items[below(items.length)] as T;
  return { below, pick };
}
type Generator = ReturnType<typeof generator>;

/** Returns what the reader of a file makes of it. */
function meaning(path: string, text: string): unknown {
  if (path === 'storage.cfg') {
    return parseStorageConfig(text).storages.map(({ properties, ...storage }) => ({
      ...{ ...storage, ...properties },
      ...{ shared: isOn(properties.shared), sparse: isOn(properties.sparse) },
    }));
  }
  if (sectionFormats.has(path)) return parseSections(text);
  if (path === 'user.cfg') return parseUserConfig(text);
  if (path.endsWith('.conf')) return salvageConfigFile(text).file;
  if (path.endsWith('.fw'))
    return parseDocument(text).sections.map(({ kind, lines }) => [
      kind,
      lines.flatMap(({ entry }) => entry ?? []),
    ]);
  return readOptions({ get: () => ({ path, text, revision: 1 }) }, path).options;
}

const spellings = { '0': ['0', 'no', 'off', 'False'], '1': ['1', 'yes', 'ON', 'true'] } as const;
const booleanLine =
  /^(\t(?:all|enabled|quiet|shared|sparse|verify|default|autocreate|disable|failback|strict|restricted|invert-match|mdev|hidden)|(?:onboot|protection|unprivileged):) ([01])$/;

/** Rewrites a file in a way that must not change its meaning. */
function respell(path: string, text: string, { below, pick }: Generator): string {
  const lines = text.split('\n').map((original) => {
    const [, start, digit] = booleanLine.exec(original) ?? [];
    let line = digit === '0' || digit === '1' ? `${start} ${pick(spellings[digit])}` : original;
    if (line === '' || line.startsWith('#')) return line;
    if (digit === '1' && line.startsWith('\t') && below(4) === 0) line = start ?? '';
    if (sectionFormats.has(path)) {
      line = line.startsWith('\t')
        ? line.replace(' ', pick([' ', '\t', '   '])).replace('\t', pick(['\t', ' ', '        ']))
        : line.replace(': ', pick([':', ': ', ':\t']));
      return `${line}${pick(['', ' ', '\t', '\n# a comment', '\n\t#indented: comment', '\n  '])}`;
    }
    if (!line.startsWith('lxc.')) line = line.replace(': ', pick([':', ': ', ':\t ']));
    return `${line}${pick(['', ' ', '\t', '\n'])}`;
  });
  const body = lines.join('\n').slice(0, pick([undefined, -1]));
  return `${pick(['', '\ufeff'])}${body.replaceAll('\n', pick(['\n', '\r\n']))}`;
}

describe.each(Object.entries(sampleFiles))('%s', (path, text) => {
  test('has the same meaning in every spelling', () => {
    for (let seed = 1; seed <= runs; seed++) {
      const variant = respell(path, text, generator(seed));
      expect(meaning(path, variant), JSON.stringify(variant)).toEqual(meaning(path, text));
      expect(fileProblems(path, variant), JSON.stringify(variant)).toEqual([]);
    }
  });

  test('reports a nonsense line at any position with its number', () => {
    const lines = text.split('\n');
    for (let index = 0; index < lines.length; index++) {
      const damaged = lines.toSpliced(index, 0, '?? what is this').join('\n');
      expect(fileProblems(path, damaged).map(({ line }) => line)).toContain(index + 1);
    }
  });

  test('is checked without an exception after random damage', () => {
    const pieces = [
      '',
      '\n',
      ':',
      ' ',
      '#',
      '%',
      '[',
      ']',
      '=',
      ',',
      '\r',
      '\u2028',
      'あ',
      '__proto__',
      '\n\tconstructor 1\n',
    ];
    for (let seed = 1; seed <= runs; seed++) {
      const { below, pick } = generator(seed);
      let damaged = text;
      for (let i = 0; i < 4; i++) {
        const at = below(damaged.length);
        damaged = `${damaged.slice(0, at)}${pick(pieces)}${damaged.slice(at + below(4))}`;
      }
      meaning(path, damaged);
      for (const { line } of fileProblems(path, damaged))
        expect(line).toBeLessThanOrEqual(damaged.split('\n').length);
    }
  });
});

describe.each([...sectionFormats.keys()])('a damaged header in %s', (path) => {
  const text = sampleFiles[path] ?? '';
  const [first, second] = scanSections(text).sections;
  const damages: ((header: string) => string)[] = [
    (header) => `${header} # new`,
    (header) => `${header.replace(':', '')} !`,
    (header) => `#${header}`,
    (header) => ` ${header}`,
  ];
  const damagedTexts = damages.map((damage) =>
    text
      .split('\n')
      .map((line, index) => (index + 1 === second?.line ? damage(line) : line))
      .join('\n'),
  );

  test('is reported and does not change the previous section', () => {
    // Without the empty line before it, a commented-out or untyped header cannot be recognized.
    for (const damaged of [
      ...damagedTexts,
      ...damagedTexts.slice(0, 2).map((one) => one.replace('\n\n', '\n')),
    ]) {
      expect(scanSections(damaged, sectionFormats.get(path)?.syntax).sections[0]).toEqual(first);
      expect(fileProblems(path, damaged)).not.toEqual([]);
    }
  });

  test('keeps its lines through changes by the API, even if the previous section is removed', async () => {
    for (const damaged of damagedTexts) {
      const store = new MemoryStore();
      await store.commit([], [{ path, text: damaged }]);
      await changeSections(store, path, { author: 'test' }, (sections) => sections.slice(1));
      await changeSections(store, path, { author: 'test' }, (sections) => sections);
      const result = store.get(path)?.text ?? '';
      expect(result).toContain(damaged.split('\n\n')[1]);
      expect(parseSections(result)).toEqual(parseSections(damaged).slice(1));
    }
  });
});

test('reads a job whose ID contains a colon and decodes its comment', () => {
  const [nightly, converted] = parseSections(sampleFiles['jobs.cfg'] ?? '');
  expect(nightly?.lines[0]).toEqual(['comment', 'Office: all']);
  expect(converted?.id).toBe('0c1b0a1e6d2f3d8f5f9a0b7c6d5e4f3a2b1c0d9e:1');
});

test('reads back any comment of a section', () => {
  for (let seed = 1; seed <= 200; seed++) {
    const { below, pick } = generator(seed);
    const parts = Array.from({ length: below(8) }, () =>
      pick(['%', '41', '%25', 'E3', ':', ' ', '\n', '\r', '#', 'あ']),
    );
    const sections = [{ type: 'vzdump', id: 'one', lines: [['comment', `<${parts.join('')}>`] as const] }];
    expect(parseSections(formatSections(sections))).toEqual(sections);
  }
});

test('keeps the notes and invalid lines of datacenter.cfg when an option is changed', async () => {
  const store = new MemoryStore();
  const path = 'datacenter.cfg';
  await store.commit([], [{ path, text: '#Rack 3%3A 50% full\r\nkeyboard:ja\r\nlanguage de\r\n' }]);
  await changeOptions(store, path, { set: { max_workers: 2 } }, 'test');
  expect(readOptions(store, path).options).toEqual({
    description: 'Rack 3: 50% full\n',
    keyboard: 'ja',
    max_workers: '2',
  });
  expect(store.get(path)?.text).toContain('\nlanguage de\n');
});

test('stores any bytes unchanged', () => {
  const marker = textOfBytes(Buffer.from([0]));
  const pieces = ['a', '\n', 'あ', '\ufeff', marker].map((piece) => Buffer.from(piece));
  for (let seed = 1; seed <= 200; seed++) {
    const { below, pick } = generator(seed);
    const bytes = Buffer.concat(
      Array.from({ length: below(5) }, () => pick([...pieces, Buffer.from([below(256)])])),
    );
    expect(textOfBytes(bytes)).not.toContain('\0');
    expect(bytesOfText(textOfBytes(bytes))).toEqual(bytes);
  }
});
