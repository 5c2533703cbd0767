/** Tests how the S3 client retries requests and parses responses. Delays are recorded instead of awaited. */
import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, expect, test } from 'vitest';
import { transferRetries } from '../backoff.ts';
import { type Bucket, S3Client } from './client.ts';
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
