import { describe, expect, it } from 'vitest';
import { findEntries, type PaletteEntry } from './palette-entries.ts';

const entry = (title: string, words = '', rank = 0): PaletteEntry => ({
  key: title,
  kind: 'object',
  title,
  words,
  rank,
});
const entries = [
  entry('100 web-1', 'prod'),
  entry('101 db', 'prod pve1'),
  entry('110 webmail'),
  entry('1000 old-web'),
];
const titles = (text: string) => findEntries(entries, text).map((result) => result.title);

describe('findEntries', () => {
  it('requires every word to match the title or keywords', () => {
    expect(titles('prod db')).toEqual(['101 db']);
    expect(titles('prod nothing')).toEqual([]);
  });
  it.each(['くらすた', 'ｸﾗｽﾀ', 'クラスター', 'ＣＬＵＳＴＥＲ', 'cluster\u3000作成'])(
    'finds an entry by %s',
    (text) => {
      const cluster = { ...entry('Create cluster'), alias: 'クラスタを作成' };
      expect(findEntries([...entries, cluster], text)).toEqual([cluster]);
    },
  );
  it('ranks prefix matches first', () => {
    expect(titles('100')).toEqual(['100 web-1', '1000 old-web']);
    expect(titles('web')[0]).toBe('100 web-1');
  });
  it.each([
    ['web', 'web'],
    ['ＷＥＢ ', 'web'],
    ['sta', 'staging'],
    ['start web-old', 'Start: web-old'],
  ])('selects for "%s" the entry %s', (text, key) => {
    const guests = ['web-old', 'web', 'staging'].map((name) => ({
      ...entry(`VM (${name})`),
      key: name,
      names: [name],
    }));
    const start: PaletteEntry = { ...entry('Start: web-old', '', 30), kind: 'action' };
    expect(findEntries([start, ...guests], text)[0]?.key).toBe(key);
  });
  it('prefers the beginning of a name to a word inside the title of a page', () => {
    const guest = { ...entry('VM 100 (web-1)'), names: ['web-1'] };
    expect(findEntries([entry('Security keys (WebAuthn)', '', 7), guest], 'web')[0]).toBe(guest);
  });
  it('prefers a title that begins with the whole query', () => {
    const task = entry('Reboot node: pve1', '', 4);
    expect(findEntries([entry('Reboot: VM 100 (k8s-node-1)', '', 30), task], 'reboot node')[0]).toBe(task);
  });
  it('sorts by rank, then input order, when the query is empty', () => {
    const ranked = [entry('a'), entry('b', '', 5), entry('c')];
    expect(findEntries(ranked, '').map((result) => result.title)).toEqual(['b', 'a', 'c']);
  });
  it('searches 10,000 entries in under 100 ms and returns at most 50', () => {
    const many = Array.from({ length: 10_000 }, (_, i) => entry(`${i} vm-${i}`));
    // Use the fastest of several runs so that a busy machine does not fail the test.
    const times = Array.from({ length: 5 }, () => {
      const start = performance.now();
      expect(findEntries(many, 'vm')).toHaveLength(50);
      return performance.now() - start;
    });
    expect(Math.min(...times)).toBeLessThan(100);
  });
});
