import { expect, test } from 'vitest';
import { licensesIn } from './bill-of-materials.ts';
import { parseBaseUrl } from './release.ts';

test.each([
  ['https://example.com', 'https://example.com/'],
  ['http://[2001:db8::1]:8080/a/b//', 'http://[2001:db8::1]:8080/a/b/'],
])('normalizes the base URL %s', (text, url) => expect(parseBaseUrl(text)).toBe(url));

test.each([
  'example.com',
  'ftp://example.com',
  'https://a:b@example.com',
  'https://example.com/?a',
  'https://example.com/$(a)',
])('rejects the base URL %s', (text) => expect(() => parseBaseUrl(text)).toThrow('is not an HTTP address'));

test('reads licenses only from a machine-readable copyright file', () => {
  const body = 'Files: *\nLicense: GPL-2+ or MIT\n License: quoted\n\nLicense: MIT\n\nLicense: MIT\n';
  expect(licensesIn(`Format: 1.0\n\n${body}`)).toEqual(['GPL-2+ or MIT', 'MIT']);
  expect(licensesIn(body)).toEqual([]);
});
