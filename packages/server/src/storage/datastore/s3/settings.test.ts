/** Tests what the S3 driver reports about the settings of a bucket, and how often it calls the service. */

import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type OutgoingHttpHeaders } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { seededRandom } from '@ryokan/api/testing/random.fixture.ts';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { BackupIndex } from '../../backup-index/backup-index.ts';
import { createS3Driver } from '../../drivers/backup-only.ts';
import { bucketSettingsCheck } from '../integrity/risks.ts';
import { parseLifecycle } from './responses.ts';
import { backUp, MemoryObjects, siteOn } from './testing/bucket-testbed.ts';

interface Service {
  /** The rules or the content of the document. The request is denied without it. */
  readonly lifecycle?: string;
  readonly versioning?: string;
  readonly chunkHeaders?: OutgoingHttpHeaders;
  readonly chunkClass?: string;
  readonly isDown?: boolean;
}

let service: Service;
let requests: string[];
const xml = (name: string, ...content: string[]) => `<${name}>${content.join('')}</${name}>`;

const server = createServer(({ method, url = '' }, response) => {
  requests.push(`${method} ${url}`);
  const query = new URL(url, 'http://service').searchParams;
  const send = (name: string, content: string | undefined) =>
    content === undefined
      ? response.writeHead(403).end(xml('Error', xml('Code', 'AccessDenied')))
      : response.end(xml(name, content));
  if (service.isDown) return send('', undefined);
  if (query.has('lifecycle') && service.lifecycle === '')
    return response.writeHead(404).end(xml('Error', xml('Code', 'NoSuchLifecycleConfiguration')));
  if (query.has('lifecycle')) return send('LifecycleConfiguration', service.lifecycle);
  if (query.has('versioning')) return send('VersioningConfiguration', service.versioning);
  if (method === 'HEAD')
    return response.writeHead(200, { 'content-length': 99, ...service.chunkHeaders }).end();
  const chunk = xml(
    'Contents',
    xml('Key', 'site/.chunks/x'),
    xml('StorageClass', service.chunkClass ?? 'STANDARD'),
  );
  return send(
    'ListBucketResult',
    xml('IsTruncated', 'false') + (query.get('prefix') === 'site/.chunks/' ? chunk : ''),
  );
});
beforeAll(() => once(server.listen(0, '127.0.0.1'), 'listening'));
afterAll(() => server.close().closeAllConnections());
beforeEach(() => {
  [service, requests] = [{}, []];
});

function createStorage() {
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const config = { storage: 'away', type: 's3', properties: { endpoint, bucket: 'backups', prefix: 'site' } };
  const driver = createS3Driver(config, {
    runFolder: '',
    secret: () => undefined,
    exclusive: (_name, work) => work(),
  });
  return { config, driver };
}

const rule = (...parts: string[]) => xml('Rule', xml('ID', 'old'), xml('Status', 'Enabled'), ...parts);
const expiration = xml('Expiration', xml('Days', '30'));
const filter = (...parts: string[]) =>
  xml('Filter', parts.length > 1 ? xml('And', ...parts) : parts.join(''));
const transition = (name: string) => xml('Transition', xml('Days', '30'), xml('StorageClass', name));
const noncurrent = xml('NoncurrentVersionExpiration', xml('NoncurrentDays', '1'));
const versioning = xml('Status', 'Enabled');
const expiry = [{ kind: 'expiry', rule: 'old' }];
const archive = (storageClass: string) => [{ kind: 'archive', storageClass }];

test.each<[string, Service, unknown[]]>([
  ['nothing for a plain bucket', { lifecycle: '', versioning: '' }, []],
  ['nothing if the configuration may not be read', {}, []],
  ['an expiry rule for the whole bucket', { lifecycle: rule(filter(), expiration) }, expiry],
  ['an expiry rule in the old format', { lifecycle: rule(xml('Prefix', 'si'), expiration) }, expiry],
  [
    'an expiry rule for one guest',
    { lifecycle: rule(filter(xml('Prefix', 'site/vm/100')), expiration) },
    expiry,
  ],
  ['an expiry date', { lifecycle: rule(xml('Expiration', xml('Date', '2030-01-01T00:00:00Z'))) }, expiry],
  ['no rule for another prefix', { lifecycle: rule(filter(xml('Prefix', 'site/logs/')), expiration) }, []],
  [
    'no rule for a tag',
    { lifecycle: rule(filter(xml('Prefix'), xml('Tag', xml('Key', 'a'))), expiration) },
    [],
  ],
  ['no disabled rule', { lifecycle: rule(expiration).replace('Enabled', 'Disabled') }, []],
  [
    'no rule for delete markers',
    { lifecycle: rule(xml('Expiration', xml('ExpiredObjectDeleteMarker', 'true'))) },
    [],
  ],
  [
    'the expiry in a header',
    { chunkHeaders: { 'x-amz-expiration': 'expiry-date="Fri, 1 Feb 2030 00:00:00 GMT", rule-id="old"' } },
    expiry,
  ],
  [
    'a transition to an archive',
    { lifecycle: rule(transition('STANDARD_IA'), transition('GLACIER')) },
    archive('GLACIER'),
  ],
  ['no transition to instant access', { lifecycle: rule(transition('GLACIER_IR')) }, []],
  ['an archived chunk', { chunkClass: 'DEEP_ARCHIVE' }, archive('DEEP_ARCHIVE')],
  [
    'an archive tier',
    { chunkHeaders: { 'x-amz-archive-status': 'ARCHIVE_ACCESS' } },
    archive('ARCHIVE_ACCESS'),
  ],
  ['versioning without a rule', { lifecycle: '', versioning }, [{ kind: 'versions', isCertain: true }]],
  [
    'versioning in a header',
    { chunkHeaders: { 'x-amz-version-id': '1' } },
    [{ kind: 'versions', isCertain: false }],
  ],
  ['no versioning whose old versions expire', { lifecycle: rule(noncurrent), versioning }, []],
  [
    'no versioning that only a header suggests',
    { versioning: '', chunkHeaders: { 'x-amz-version-id': '1' } },
    [],
  ],
])('reports %s', async (_title, settings, risks) => {
  service = settings;
  expect(await createStorage().driver.datastore?.risks?.()).toEqual(risks);
});

test('does not take a truncated lifecycle configuration for a complete one, and survives random changes', () => {
  const random = seededRandom(1);
  const whole = Buffer.from(xml('LifecycleConfiguration', rule(noncurrent), rule(filter(), expiration)));
  expect(parseLifecycle(whole)).toHaveLength(2);
  for (let round = 0; round < 300; round++) {
    const position = Math.floor(random() * whole.length);
    expect(parseLifecycle(whole.subarray(0, position))).toBeUndefined();
    const changed = Buffer.from(whole).fill(Math.floor(random() * 256), position, position + 1);
    expect([undefined, 2]).toContain(parseLifecycle(changed)?.length);
  }
});

test('the health check reports an expiry rule, and does not resolve it while the bucket is unavailable', async () => {
  const { config, driver } = createStorage();
  const check = bucketSettingsCheck(new MemoryStore(), {
    configs: () => [config],
    driver: async () => driver,
  });
  const finding = { id: 'storage-away-expiry', subject: 'storage/away' } as const;
  service = { lifecycle: rule(expiration) };
  expect(await check.run()).toMatchObject([{ ...finding, severity: 'danger' }]);
  service = { isDown: true };
  expect([await check.run(), check.canCheck?.(finding)]).toEqual([[], false]);
  service = { lifecycle: '' };
  expect([await check.run(), check.canCheck?.(finding)]).toEqual([[], true]);
});

test('probes an available bucket once for many status queries, and again after a listing has failed', async () => {
  const { driver } = createStorage();
  for (let round = 0; round < 5; round++) await driver.activate().then(() => driver.status());
  expect(requests).toHaveLength(1);
  service = { isDown: true };
  await expect(driver.list()).rejects.toThrow(/403/);
  await expect(driver.activate()).rejects.toThrow(/403/);
  service = {};
  await driver.activate();
});

test('downloads a manifest for a repeated listing only if it has changed', async () => {
  const bucket = new MemoryObjects();
  const other = siteOn(bucket);
  const [changed, kept] = [await backUp(other, ['one']), await backUp(other, ['two'])];
  const folder = await mkdtemp(join(tmpdir(), 'ryokan-index-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const store = siteOn(bucket, (request) => requests.push(request), {
    backupIndex: new BackupIndex(folder, 's3'),
  });
  await store.list();
  await other.setNotes(changed, 'new');
  requests = [];
  expect(await store.list()).toMatchObject([{ notes: 'new' }, { name: kept }]);
  expect(requests.filter((request) => request.startsWith('GET'))).toEqual([`GET ${changed}/index.json.blob`]);
});
