import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { chmod, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ImageSettings } from '@ryokan/api/methods/guests/launch.ts';
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { makeSigningKey, type SigningKey } from '../../../../../test/support/containers/signing-key.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import { cloudImage, cloudImageIds, isSigned, setCloudImage } from './catalog.ts';
import { ImageFetcher } from './fetch.ts';

vi.setConfig({ testTimeout: 60_000, hookTimeout: 60_000 });

const content = randomBytes(100_000);
const sha = (bits: number, data: Buffer | string = content) =>
  createHash(`sha${bits}`).update(data).digest('hex');
const debian = 'debian-13-generic-amd64.qcow2';
const fedora = 'Fedora-Cloud-Base-Generic-44-1.7.x86_64.qcow2';
const fedoraList = 'Fedora-Cloud-44-1.7-x86_64-CHECKSUM';

let files: Record<string, Buffer | string>;
let ranges: string[];
let behavior: 'normal' | 'interrupts' | 'ignores-range';
/** The folders to which the requests for /pub are redirected in turn. The last one stays. */
let mirrors: string[];
let folder: string;
let url: string;
let key: SigningKey;
let trusted: ImageSettings;

const server = createServer((request, response) => {
  if (request.url?.startsWith('/pub/')) {
    const location = request.url.replace('/pub', (mirrors.length > 1 ? mirrors.shift() : mirrors[0]) ?? '');
    return void response.writeHead(302, { location }).end();
  }
  const file = files[request.url?.slice(1) ?? ''];
  if (file === undefined) return void response.writeHead(404).end();
  const range = behavior === 'ignores-range' ? undefined : request.headers.range;
  if (range) ranges.push(range);
  const body = Buffer.from(file).subarray(Number(range?.slice(6, -1) ?? 0));
  if (body.length === 0) return void response.writeHead(416).end();
  response.writeHead(range ? 206 : 200, { 'content-length': body.length });
  if (behavior !== 'interrupts' || range || file !== content) return void response.end(body);
  response.write(body.subarray(0, 40_000));
  const isStored = async () => expect(await readFile(await partialFile())).toHaveLength(40_000);
  void vi.waitFor(isStored, 30_000).finally(() => response.destroy());
});

const downloads = () => join(folder, 'downloads');
const partialFile = async () => join(downloads(), (await readdir(downloads()))[0] ?? '');

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-images-'));
  await chmod(folder, 0o755);
  key = await makeSigningKey(join(folder, 'gpg'));
  await key.export(join(folder, 'key'), true);
  trusted = { 'signing-key': await readFile(join(folder, 'key'), 'utf8') };
  await once(server.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
beforeEach(async () => {
  files = { [debian]: content, SHA512SUMS: `${sha(512, 'x')}  ${debian}.json\n${sha(512)}  ${debian}\n` };
  ranges = [];
  behavior = 'normal';
  await rm(downloads(), { recursive: true, force: true });
});
afterAll(async () => {
  server.close();
  await rm(folder, { recursive: true });
});

async function sign(data: Buffer | string, how: 'sign' | 'signInline' = 'sign'): Promise<string> {
  await writeFile(join(folder, 'in'), data);
  await key[how](join(folder, 'in'), join(folder, 'out'));
  return readFile(join(folder, 'out'), 'utf8');
}

/** Downloads a built-in image from the loopback server, and returns its SHA-256. */
async function fetchImage(id: string, settings: ImageSettings = {}): Promise<string> {
  const services = testServices({ paths: dataPaths(folder) });
  await setCloudImage(services.store, id, { url, ...settings }, [], 'test');
  const image = cloudImage(services.store, id);
  if (!image) throw new Error(`${id} is not in the catalog`);
  const fetcher = new ImageFetcher(services, image, testTask());
  return sha(256, await readFile(await fetcher.fetch(await fetcher.currentBuild())));
}

test.each([
  ['ubuntu-26.04', 'ubuntu-26.04-server-cloudimg-amd64.img', 'SHA256SUMS', 'gpg', 'HEX *NAME\n'],
  ['almalinux-10', 'AlmaLinux-10-GenericCloud-latest.x86_64.qcow2', 'CHECKSUM', 'asc', 'HEX  NAME\n'],
  [
    'rocky-10',
    'Rocky-10-GenericCloud-Base.latest.x86_64.qcow2',
    'CHECKSUM',
    'asc',
    '# NAME: 100000 bytes\nSHA256 (NAME) = HEX\n'.repeat(2),
  ],
])('accepts %s only with a detached signature by the right key', async (id, file, list, ending, layout) => {
  const text = layout.replaceAll('HEX', sha(256)).replaceAll('NAME', file);
  files = { [file]: content, [list]: text, [`${list}.${ending}`]: await sign(text) };
  await expect(fetchImage(id)).rejects.toThrow(/signature .* is not valid/);
  expect(await fetchImage(id, trusted)).toBe(sha(256));
  delete files[`${list}.${ending}`];
  await expect(fetchImage(id, trusted)).rejects.toThrow('404');
});

test('ignores text outside the inline signature of Fedora', async () => {
  const signed = await sign(`SHA256 (${fedora}) = ${sha(256)}\n`, 'signInline');
  files = { [fedora]: 'other', [fedoraList]: `SHA256 (${fedora}) = ${sha(256, 'other')}\n${signed}` };
  await expect(fetchImage('fedora-44', trusted)).rejects.toThrow(/checksum mismatch|is not valid/);
  files = { [fedora]: content, [fedoraList]: signed };
  expect(await fetchImage('fedora-44', trusted)).toBe(sha(256));
});

test('reads the bare checksum of Alpine, and verifies the signature of the image once a key is set', async () => {
  const file = 'nocloud_alpine-3.23.4-x86_64-uefi-cloudinit-r0.qcow2';
  files = { [file]: content, [`${file}.sha512`]: `${sha(512)}\n`, [`${file}.asc`]: await sign(content) };
  expect(await fetchImage('alpine-3.23', trusted)).toBe(sha(256));
  files = { ...files, [file]: 'other', [`${file}.sha512`]: sha(512, 'other') };
  await expect(fetchImage('alpine-3.23', trusted)).rejects.toThrow('is not valid');
});

test('resumes an interrupted download of Debian', async () => {
  behavior = 'interrupts';
  expect(await fetchImage('debian-13')).toBe(sha(256));
  expect(ranges).toEqual(['bytes=40000-']);
});

test.each([
  ['a part', content.subarray(0, 500), 'normal', ['bytes=500-']],
  ['a damaged part', Buffer.alloc(500), 'normal', ['bytes=500-']],
  ['the whole file', content, 'normal', ['bytes=100000-']],
  ['a part, from a server without ranges', content.subarray(0, 500), 'ignores-range', []],
] as const)('completes a download of which an earlier task left %s', async (_name, left, how, expected) => {
  await fetchImage('debian-13');
  await writeFile(await partialFile(), left);
  behavior = how;
  expect(await fetchImage('debian-13')).toBe(sha(256));
  expect(ranges).toEqual(expected);
});

test('keeps nothing of an image with the wrong checksum', async () => {
  files[debian] = 'other';
  await expect(fetchImage('debian-13')).rejects.toThrow('checksum mismatch');
  expect(await readdir(downloads())).toEqual([]);
});

test('skips mirrors that lack the image or have another build', async () => {
  files = { SHA512SUMS: files.SHA512SUMS ?? '', [`old/${debian}`]: 'old', [`good/${debian}`]: content };
  const mirror = ['empty', 'old', 'good/'].map((name) => `${url}/${name}`);
  expect(await fetchImage('debian-13', { mirror })).toBe(sha(256));
});

test('asks the publisher again after a redirect to a mirror that is empty, broken or outdated', async () => {
  files = { ...files, 'old/SHA512SUMS': 'nothing', [`old/${debian}`]: 'old' };
  // The server speaks no TLS.
  const broken = url.replace('http:', 'https:');
  mirrors = ['/empty', '/old', '', broken, '/empty', '/old', ''];
  expect(await fetchImage('debian-13', { url: `${url}/pub` })).toBe(sha(256));
});

test('stops downloading from a publisher whose mirrors all have another build', async () => {
  files[`old/${debian}`] = 'old';
  mirrors = ['', '/old', '/old', '/old', '/unused', '/unused'];
  await expect(fetchImage('debian-13', { url: `${url}/pub` })).rejects.toThrow('checksum mismatch');
  expect(mirrors).toHaveLength(2);
});

test.each(['SHA512SUMS', debian])('names the other ways to get an image if %s is missing', async (file) => {
  delete files[file];
  await expect(fetchImage('debian-13')).rejects.toThrow(
    /404.*http_proxy.*--mirror.*upload.*ryokan launch VOLUME-OR-FILE NAME.*ryokan image build debian-13.*'tiny'/,
  );
});

test.each(['utf8', 'utf16le'] as const)('reads lists that Windows has saved as %s', async (encoding) => {
  const saved = (text: string) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, encoding);
  files.SHA512SUMS = saved(`${sha(512).toUpperCase()} *./${debian}\n`);
  expect(await fetchImage('debian-13')).toBe(sha(256));
  const list = saved(await sign(`SHA256 (${fedora}) = ${sha(256)}\n`, 'signInline'));
  files = { [fedora]: content, [fedoraList]: list };
  expect(await fetchImage('fedora-44', trusted)).toBe(sha(256));
});

test('needs a checksum for a custom entry', async () => {
  const entry = { file: debian, user: 'me' };
  await expect(fetchImage('own', entry)).rejects.toMatchObject({ code: 'parameter' });
  expect(await fetchImage('own', { ...entry, checksum: sha(256) })).toBe(sha(256));
});

test('has a signing key for every publisher except Debian and Alpine', () => {
  const { store } = testServices();
  expect(cloudImageIds(store).filter((id) => !isSigned(cloudImage(store, id) ?? {}))).toEqual([
    'debian-13',
    'debian-12',
    'alpine-3.23',
  ]);
});
