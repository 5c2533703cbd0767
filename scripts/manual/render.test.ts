import { expect, it } from 'vitest';
import { manualTopics, manualUrl } from '../../packages/web/src/frame/manual-topics.ts';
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
    .flatMap(([, html]) => [...String(html).matchAll(/(?:href|src)="(\/manual\/[^"]+)"/g)])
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
