import { describe, expect, it } from 'vitest';
import { parsePage } from '../manual/pages.ts';
import { brokenLinks, taskPageProblems, translationGaps, unknownLabels, unlistedPages } from './manual.ts';

const pagesOf = (files: Record<string, string>) =>
  Object.entries(files).map(([name, text]) => parsePage(`docs/guide/${name}`, text));

const english =
  '# Backup\n\nSee [jobs](#jobs).\n\n## Jobs\n\nUse `--all`.\n\n```\nvzdump 100  # one VM\n```\n\n- a\n- b\n';
const japanese =
  '# バックアップ\n\n[ジョブ](#ジョブ)を参照。\n\n## ジョブ\n\n`--all` を使います。\n\n```\nvzdump 100 # 1 台\n```\n\n- あ\n- い\n';

describe('translationGaps', () => {
  const gaps = (text: string) => translationGaps(pagesOf({ 'a.md': text, 'a.ja.md': japanese }));

  it('accepts translated prose, comments and anchors', () => expect(gaps(english)).toEqual([]));

  it.each([
    ['an option', `${english}\nOr \`--pool\`.\n`, "a.md, 'Jobs': only this language has `--pool`"],
    ['a changed command', english.replace('100', '101'), 'the line `vzdump 101`'],
    ['a list item', `${english}- c\n`, 'a list of 3 items'],
    ['a table', `${english}\n| a |\n|---|\n| b |\n`, 'a table of 1 rows'],
    ['a link', `${english}\n[Top](#backup)\n`, 'a link to docs/guide/a.md#backup'],
    ['a section', `${english}\n### More\n`, 'levels 12, but 123 in English'],
  ])('reports %s that only the English page has', (_, text, message) =>
    expect(gaps(text).join('\n')).toContain(message),
  );

  it('reports a page without a translation', () =>
    expect(translationGaps(pagesOf({ 'a.md': english }))).toEqual(['docs/guide/a.ja.md is missing']));
});

it('reports links to a missing file, a missing heading and the wrong language', () => {
  const links =
    '[1](b.md) [2](a.ja.md#x) [3](a.md) [ok](a.ja.md#ジョブ) [ok](https://example.com) [ok](c.md)';
  const pages = pagesOf({ 'a.md': english, 'a.ja.md': japanese, 'c.md': '# C', 'c.ja.md': links });
  expect(brokenLinks(pages, (path) => pages.some((page) => page.path === path))).toEqual([
    'docs/guide/c.ja.md: b.md does not exist',
    'docs/guide/c.ja.md: a.ja.md#x names a heading that does not exist',
    'docs/guide/c.ja.md: a.md is in the other language; link to docs/guide/a.ja.md',
  ]);
});

it('reports a page that the index does not list', () => {
  const pages = pagesOf({ 'index.md': '[A](a.md)', 'a.md': english, 'b.md': english });
  expect(unlistedPages(pages)).toEqual(['docs/guide/index.md: add a link to docs/guide/b.md']);
});

it('reports a step of a menu path that the Web UI does not have', () => {
  const pages = pagesOf({ 'a.md': '*Node →\nDisks*, *Return to …*', 'a.ja.md': '「ノード → ディスク」' });
  expect(unknownLabels(pages, { en: "a: 'Node', b: 'Disk'", ja: "a: 'ノード'" })).toEqual([
    "docs/guide/a.md: the Web UI has no label 'Disks'",
    "docs/guide/a.ja.md: the Web UI has no label 'ディスク'",
  ]);
});

it('limits the length and outline of task pages, but not of reference pages', () => {
  const task = '# A\n## Prerequisites\n## Steps\n';
  const pages = pagesOf({
    'index.md': '# Manual\n## Tasks\n- [A](a.md)\n- [B](b.md)\n- [C](c.md)\n## Reference\n- [D](d.md)',
    'a.md': task + 'word '.repeat(1197),
    'b.md': task + 'word '.repeat(1198),
    'c.md': '# C\n## Steps\n## Prerequisites',
    'd.md': 'word '.repeat(2000),
  });
  expect(taskPageProblems(pages)).toEqual([
    expect.stringContaining('b.md: 1201 words'),
    expect.stringContaining('c.md: a task page needs its steps'),
  ]);
});
