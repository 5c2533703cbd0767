import { expect, it } from 'vitest';
import { manualTopics, manualUrl } from '../../packages/web/src/frame/manual-topics.ts';
import { search } from '../../packages/web/src/manual/search.ts';
import { parsePage } from './pages.ts';
import { renderManual } from './render.ts';

const files = renderManual();

function isServed(url: string): boolean {
  const [name = '', anchor] = url.replace('/manual/', '').split('#');
  return files.has(name) && (!anchor || String(files.get(name)).includes(` id="${anchor}"`));
}

it('serves the target of every link and image', () => {
  const urls = [...files]
    .filter(([name]) => name.endsWith('.html'))
    .flatMap(([, html]) => [...String(html).matchAll(/(?:href|<img src)="(\/manual\/[^"]+)"/g)])
    .map(([, url = '']) => url);
  expect(urls.length).toBeGreaterThan(100);
  expect([...new Set(urls)].filter((url) => !isServed(url))).toEqual([]);
});

it('serves every topic that the Web UI links to, in both languages', () => {
  const urls = Object.keys(manualTopics).flatMap((route) => {
    const path = `/${route.replace(/^(node|qemu|lxc|guest)\//, '$1/1/').replace('guest/', 'qemu/')}`;
    return [manualUrl(path, 'en'), manualUrl(path, 'ja')];
  });
  expect(urls.filter((url) => !isServed(url))).toEqual([]);
});

it('leaves no emphasis unrendered next to Japanese punctuation', () => {
  const prose = (name: string) => String(files.get(name)).replace(/<code[\s\S]*?<\/code>/g, '');
  expect([...files.keys()].filter((name) => name.endsWith('.ja.html') && prose(name).includes('**'))).toEqual(
    [],
  );
});

it('escapes HTML, joins Japanese lines, and unlinks files that are not served', () => {
  const page = parsePage(
    'docs/guide/a.ja.md',
    '# 例\n\n<b>一。\n[二](../architecture.md)\n\n```\n# 三。\nqm\n```\n',
  );
  const html = String(renderManual([page]).get('a.ja.html'));
  expect(html).toContain('<p>&#60;b&#62;一。二</p>');
  expect(html).toContain('# 三。\nqm');
});

const find = (language: string, query: string) =>
  search(JSON.parse(String(files.get(`search.${language}.json`))), query).map(({ url }) => url);

it.each([
  ['en', 'Removable DISK', '/manual/backup-storage.html#back-up-to-a-removable-disk'],
  ['en', 'test watchdog', '/manual/ha.html#test-the-watchdog'],
  ['ja', 'ウォッチドッグをテスト', '/manual/ha.ja.html#ウォッチドッグのテスト'],
  ['ja', 'ﾘﾑｰﾊﾞﾌﾞﾙ', '/manual/backup-storage.ja.html#リムーバブルディスクへのバックアップ'],
  ['en', 'create VM', '/manual/vms.html#create'],
  ['en', 'delete VM', '/manual/vms.html#remove'],
  ['en', 'create user', '/manual/users.html#add-users'],
  ['en', 'backup job', '/manual/backup.html#jobs'],
  ['en', 'How do I restore a file?', '/manual/restore.html#restore-individual-files'],
  ['en', '2FA', '/manual/users.html#two-factor-authentication'],
  ['ja', 'ＶＭ　作成', '/manual/vms.ja.html#作成'],
  ['ja', 'ファイルの復元', '/manual/restore.ja.html#ファイル単位のリストア'],
  ['ja', 'ファイアウォールルール', '/manual/firewall.ja.html#ルール'],
  ['ja', 'ファイアーウォール', '/manual/firewall.ja.html'],
  ['ja', 'バックアップジョブ', '/manual/backup.ja.html#ジョブ'],
  ['en', 'move disk', '/manual/vms.html#move-a-disk'],
])('ranks the matching task first in a search (%s): %s', (language, query, url) => {
  expect(find(language, query)[0]).toBe(url);
});

it('finds options in untranslated pages, and nothing for an empty or unmatched query', () => {
  expect(find('ja', 'mac_prefix')).toContain('/manual/options.html#datacenter');
  expect([...find('en', ' '), ...find('en', 'backup (.*xyzzy')]).toEqual([]);
});

it('serves the security policy, and does not link to example addresses', () => {
  const manual = renderManual();
  expect(manual.get('security-policy.html')).toContain('Supported versions');
  expect(manual.get('trouble.ja.html')).toContain('href="/manual/security-policy.html"');
  expect(manual.get('options.html')).not.toMatch(/href="[^"]*example\.com/);
});
