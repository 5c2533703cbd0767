import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { influxdbExporter } from './influxdb.ts';
import { sampleSnapshot } from './testing/snapshot.fixture.ts';

test.each([
  ['tag and field', /^never/, 2, 'host=local,type=dir type="dir",used=3'],
  ['tag', /^system.*type="/m, 3, 'host=local,type=dir used=3'],
  ['field::string', /^system.*type=\w/m, 3, 'host=local type="dir",used=3'],
])('delivers to a server whose column `type` is a %s', async (kind, refused, requests, line) => {
  const bodies: string[] = [];
  const server = createServer(async (request, response) => {
    const body = await text(request);
    bodies.push(body);
    if (refused.test(body))
      response
        .writeHead(400)
        .end(`invalid column type for column 'type', expected iox::column_type::${kind}`);
    else response.writeHead(204).end();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const exporter = influxdbExporter({ server: '127.0.0.1', port, influxdbproto: 'http', reach: 'any' });
  const guests = [{ type: 'lxc', vmid: 101, name: 'a', values: { mem: 1, type: 'lxc' } }] as const;
  const encoded = await exporter.encode({ ...sampleSnapshot(), guests });
  for (let round = 0; round < 2; round++) await exporter.send(encoded, new AbortController().signal);
  expect(bodies).toHaveLength(requests);
  expect(bodies.at(-1)).toContain(line);
  expect(bodies.at(-1)).toContain('type="virtual"');
});
