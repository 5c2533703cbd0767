/** Tests how the S3 client retries requests and parses responses. Delays are recorded instead of awaited. */

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../host/process/exec.ts';
import { transferRetries } from '../backoff.ts';
import { type Bucket, isWriteRefused, S3Client } from './client.ts';
import { parseListPage } from './responses.ts';

let server: Server | undefined;
afterEach(() => {
  server?.closeAllConnections();
  server?.close();
});

const bucket: Omit<Bucket, 'endpoint'> = {
  bucket: 'bucket',
  accessKey: 'a',
  secretKey: 'b',
  region: 'us-east-1',
};

async function serve(listener: RequestListener) {
  server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const delays: number[] = [];
  const sleep = async (delayMs: number) => void delays.push(delayMs);
  return { endpoint, delays, client: new S3Client({ ...bucket, endpoint }, { ...transferRetries, sleep }) };
}

test('retries a throttled request for minutes, with growing and varying delays', async () => {
  const { client, delays } = await serve((_request, response) =>
    response.writeHead(503).end('<Error><Code>SlowDown</Code></Error>'),
  );
  await expect(client.get('key')).rejects.toThrow(/503 SlowDown/);
  expect(delays.reduce((sum, delay) => sum + delay)).toBeGreaterThan(240_000);
  expect(delays[0]).toBeLessThan(1000);
  expect(new Set(delays).size).toBe(delays.length);
});

test('waits as long as Retry-After demands, and repeats a download that is cut off', async () => {
  const steps: RequestListener[] = [
    (_request, response) => response.writeHead(429, { 'Retry-After': '40' }).end(),
    (_request, response) =>
      response.writeHead(503, { 'Retry-After': new Date(Date.now() + 90_000).toUTCString() }).end(),
    (_request, response) => response.writeHead(400).end('<Error><Code>RequestTimeout</Code></Error>'),
    (_request, response) =>
      response.writeHead(200, { 'Content-Length': 4 }).write('da', () => response.destroy()),
    (_request, response) => response.end('data'),
  ];
  const { client, delays } = await serve((request, response) => steps.shift()?.(request, response));
  expect(String(await client.get('key'))).toBe('data');
  expect(delays[0]).toBeGreaterThanOrEqual(40_000);
  expect(delays[1]).toBeGreaterThanOrEqual(80_000);
});

test('does not retry a refusal', async () => {
  const { client, delays } = await serve((_request, response) => response.writeHead(403).end('<html><hr>'));
  await expect(client.get('key')).rejects.toThrow(/403/);
  expect(delays).toEqual([]);
});

test('does not report an object as removed when a reverse proxy has no route to the service', async () => {
  const { client } = await serve((_request, response) => response.writeHead(404).end('404 page not found'));
  await expect(client.remove('key')).rejects.toThrow(/404/);
});

test('parses namespace prefixes, attributes, character references and CDATA in a list', () => {
  const text = `<?xml version="1.0"?><s3:ListBucketResult xmlns:s3="urn:s3"><!-- <Contents> -->
    <s3:Contents id="1"><s3:Key><![CDATA[a+b%2Bc]]></s3:Key><s3:Owner><s3:Size>9</s3:Size></s3:Owner><s3:Size>3</s3:Size></s3:Contents>
    <s3:IsTruncated>true</s3:IsTruncated><s3:NextContinuationToken>x&#43;&apos;</s3:NextContinuationToken></s3:ListBucketResult>`;
  expect(parseListPage(Buffer.from(text))).toEqual({ objects: [{ key: 'a b+c', size: 3 }], next: "x+'" });
});

test.each([
  '',
  '<html><IsTruncated>false</IsTruncated></html>',
  '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>',
  '<ListBucketResult><IsTruncated>false</IsTruncated><Contents></ListBucketResult>',
])('rejects the incomplete list %j', (text) => {
  expect(parseListPage(Buffer.from(text))).toBeUndefined();
});

const noRetries = { budgetMs: 0 };

test('sends plain HTTP through a proxy, with the bucket in the host name', async () => {
  const { endpoint: proxy } = await serve(({ url, headers }, response) =>
    response.end(`${headers.host} ${url}`),
  );
  const target = { ...bucket, endpoint: 'http://localhost:9000', isVirtualHosted: true, proxy };
  expect(String(await new S3Client(target, noRetries).get('a b'))).toBe(
    'bucket.localhost:9000 http://bucket.localhost:9000/a%20b',
  );
  expect(() => new S3Client({ ...target, endpoint: proxy })).toThrow(/not a valid host name/);
});

test('accepts a certificate only by its fingerprint or a trusted CA, also through a proxy', async () => {
  const folder = await mkdtemp('/tmp/ryokan-s3-certificate-');
  const [key, cert] = [join(folder, 'key'), join(folder, 'cert')];
  await run('openssl', [
    ...['req', '-x509', '-nodes', '-subj', '/CN=s3', '-addext', 'subjectAltName=IP:127.0.0.1'],
    ...['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-keyout', key, '-out', cert],
  ]);
  const credentials = { key: await readFile(key), cert: await readFile(cert) };
  const service = createHttpsServer(credentials, (_request, response) => response.end('data'));
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    service.close().closeAllConnections();
    await rm(folder, { recursive: true });
  });
  await once(service.listen(0, '127.0.0.1'), 'listening');
  const { port } = service.address() as AddressInfo;
  const { endpoint: proxy } = await serve((_request, response) => response.writeHead(405).end());
  const tunnels: unknown[] = [];
  server?.on('connect', ({ url }, client) => {
    tunnels.push(url);
    const upstream = connect(port, '127.0.0.1').on('error', () => {});
    client.on('error', () => {}).write('HTTP/1.1 200 OK\r\n\r\n');
    client.pipe(upstream).pipe(client);
  });
  const get = async (options: Partial<Bucket>) =>
    String(await new S3Client({ ...bucket, endpoint: `https://127.0.0.1:${port}`, ...options }).get('key'));
  await expect(get({})).rejects.toThrow(/not trusted/);
  await expect(get({ proxy, fingerprint: '00' })).rejects.toThrow(/expected 00/);
  expect(await get({ fingerprint: new X509Certificate(credentials.cert).fingerprint256 })).toBe('data');
  vi.stubEnv('SSL_CERT_FILE', cert);
  expect(await get({ proxy })).toBe('data');
  expect(tunnels).toEqual([`127.0.0.1:${port}`, `127.0.0.1:${port}`]);
});

test.each([
  [403, 'QuotaExceeded', true],
  [507, 'InsufficientStorage', true],
  [400, 'RequestTimeout', false],
  [503, 'SlowDown', false],
])('tells a refused write from an outage: %i %s', async (status, code, isRefused) => {
  const { client } = await serve((_request, response) =>
    response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`),
  );
  expect(await client.put('key', Buffer.alloc(1)).catch(isWriteRefused)).toBe(isRefused);
});

test('signs keys and queries with reserved characters as Signature Version 4 requires', async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.UTC(2026, 0, 2, 3, 4, 5) });
  onTestFinished(() => void vi.useRealTimers());
  const signatures: string[] = [];
  const { endpoint: proxy } = await serve(({ headers }, response) => {
    signatures.push(String(headers.authorization?.split('Signature=')[1]));
    response.end('<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>');
  });
  const client = new S3Client({ ...bucket, endpoint: 'http://localhost:9000', proxy }, noRetries);
  const key = "vm/100/2026-01-02T03:04:05Z//a b+c%2F(旅)*'~/../?#";
  await client.put(key, Buffer.from('data'));
  await client.get(key, 4);
  await client.list(key);
  await client.configuration('lifecycle');
  expect(signatures).toMatchInlineSnapshot(`
    [
      "05c33d39f689e2711de67bc1f2d7af72526fd9a23e8ec43fb2d9161e02cd6cf7",
      "06d53135638450435a7f92aa2007253326cbbfde69607aaef911075bf616729c",
      "e11c9a5b024af14265a8dbefaabb06449e240bbb6dc092530e1cd1260df4eb26",
      "feda8ce6badc6517c2252cdf4604acad626813324d6b2acc5e9c4ab30ee61d8a",
    ]
  `);
});
