/** PowerDNS is real. NetBox and phpIPAM are simulated, because they need database servers. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { Resolver } from 'node:dns/promises';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { makeIdentity } from '../../cluster/pki/cluster-certificates.ts';
import { clusterFiles, dataPaths } from '../../host/paths.ts';
import { addressTestbed, macOf, section, subnet4, subnet6, vmText } from './testing/address-testbed.ts';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 60_000 });
const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-ipam-')));
beforeAll(async () => {
  mkdirSync(paths.pki);
  await makeIdentity(paths, 'pve1', ['127.0.0.1']);
});
afterAll(() => rmSync(paths.root, { recursive: true }));

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Starts with a printer at 10.0.0.2. NetBox returns two entries per page. */
async function simulatedIpam(type: string) {
  const rows = new Map<number, object>([
    [0, { ip: '10.0.0.2', address: '10.0.0.2/29', description: 'printer' }],
  ]);
  const state = { rows, requests: 0, isDown: false, losesResponse: false };
  const [cert, key] = [readFileSync(clusterFiles(paths).cert), readFileSync(clusterFiles(paths).key)];
  const server = createHttpsServer({ cert, key }, async (request, response) => {
    const { method, url = '', headers } = request;
    const body = JSON.parse((await text(request)) || '{}');
    state.requests++;
    if (state.isDown || !(headers.token === 'key' || headers.authorization === 'Token key'))
      return void response.writeHead(503).end();
    const id = Number(/addresses\/(\d+)/.exec(url)?.[1] ?? state.requests);
    if (method === 'DELETE') rows.delete(id);
    else if (method !== 'GET') rows.set(id, { ...rows.get(id), ...body });
    if (method === 'POST' && state.losesResponse) return void response.destroy();
    const data = url.includes('addresses')
      ? [...rows].map(([rowId, row]) => ({ ...row, id: rowId }))
      : [{ id: 7, sectionId: '1' }];
    const offset = Number(/offset=(\d+)/.exec(url)?.[1] ?? 0);
    const page = { results: data.slice(offset, offset + 2), next: data.length > offset + 2 ? 'more' : null };
    response.end(JSON.stringify(type === 'netbox' ? page : { success: true, data }));
  });
  onTestFinished(() => void server.close());
  const config = section(
    `${type}: ext`,
    `url https://127.0.0.1:${await listen(server)}/api`,
    'token key',
    `fingerprint ${new X509Certificate(cert).fingerprint256}`,
    ...(type === 'phpipam' ? ['section 1'] : []),
  );
  return { state, config };
}

test.each(['netbox', 'phpipam'])(
  'allocates from %s, and catches up after a lost response and an outage',
  async (type) => {
    const { state, config } = await simulatedIpam(type);
    const bed = await addressTestbed(['ipam ext'], { 'sdn/ipams.cfg': config });
    await bed.put(100);
    state.losesResponse = true;
    await bed.sync();
    state.losesResponse = false;
    await bed.sync();
    state.isDown = true;
    await bed.put(101);
    await bed.sync();
    expect([bed.addresses(100), bed.addresses(101)]).toEqual([['10.0.0.3'], []]);
    expect(bed.findings()).toContain('status 503');
    await bed.remove(100);
    state.isDown = false;
    await bed.sync();
    expect(bed.findings()).toBe('');
    expect([...state.rows.values()]).toMatchObject(
      ['printer', 'gateway (Ryokan)', `mac:${macOf(101)}`].map((description) => ({ description })),
    );
    const { requests } = state;
    await bed.sync();
    expect(state.requests).toBe(requests);
  },
);

test.each(['netbox', 'phpipam'])(
  'uses an existing entry in %s without changing or removing it',
  async (type) => {
    const { state, config } = await simulatedIpam(type);
    const entry = {
      ip: '10.0.0.5',
      address: '10.0.0.5/29',
      mac: macOf(100),
      description: `mac:${macOf(100)}`,
    };
    state.rows.set(0, entry);
    const bed = await addressTestbed(['ipam ext'], { 'sdn/ipams.cfg': config });
    await bed.put(100);
    await bed.sync();
    expect([bed.addresses(100), bed.findings()]).toEqual([['10.0.0.5'], '']);
    await bed.remove(100);
    await bed.sync();
    expect(state.rows.get(0)).toEqual(entry);
  },
);

test.each([
  [`fingerprint ${'00:'.repeat(31)}00`, 'FINGERPRINT_MISMATCH'],
  ['url-reach public', 'no permission'],
])('sends no token with %s', async (line, reason) => {
  const { state, config } = await simulatedIpam('netbox');
  const bed = await addressTestbed(['ipam ext'], { 'sdn/ipams.cfg': config.replace(/fingerprint .*/, line) });
  await bed.sync();
  expect(bed.findings()).toContain(reason);
  expect(state.requests).toBe(0);
});

test('maintains names in PowerDNS and keeps the records of others', async (context) => {
  // PDNS_ROOT names a folder into which the packages were unpacked.
  const root = process.env.PDNS_ROOT ?? '';
  const program = `${root}/usr/sbin/pdns_server`;
  if (spawnSync(program, ['--version']).error)
    context.skip('needs pdns-server, pdns-backend-sqlite3 and sqlite3');
  const probes = [createServer(), createServer()];
  const [apiPort, dnsPort] = await Promise.all(probes.map(listen));
  const database = join(paths.root, 'pdns.db');
  execFileSync('sqlite3', [database], {
    input: readFileSync(`${root}/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql`),
  });
  writeFileSync(
    join(paths.root, 'pdns.conf'),
    `launch=gsqlite3
gsqlite3-database=${database}
${root && `module-dir=${root}/usr/lib/x86_64-linux-gnu/pdns`}
socket-dir=${paths.root}
local-address=127.0.0.1
local-port=${dnsPort}
webserver-port=${apiPort}
api=yes
api-key=key
security-poll-suffix=
`,
  );
  for (const probe of probes) probe.close();
  const server = spawn(program, [`--config-dir=${paths.root}`], { stdio: 'ignore' });
  onTestFinished(() => void server.kill('SIGKILL'));
  const url = `http://127.0.0.1:${apiPort}/api/v1/servers/localhost`;
  const addZone = (name: string, rrsets: object[] = []) =>
    fetch(`${url}/zones`, {
      method: 'POST',
      headers: { 'x-api-key': 'key' },
      body: JSON.stringify({ name, kind: 'Native', nameservers: [], rrsets }),
    });
  await vi.waitFor(() => addZone('10.in-addr.arpa.'), { timeout: 60_000, interval: 200 });
  await addZone('0.0.10.in-addr.arpa.');
  await addZone('lab.test.', [
    { name: 'same.lab.test.', type: 'A', ttl: 60, records: [{ content: '10.0.0.2', disabled: false }] },
    { name: 'vm100.lab.test.', type: 'A', ttl: 60, records: [{ content: '192.0.2.9', disabled: false }] },
  ]);
  const resolver = new Resolver();
  resolver.setServers([`127.0.0.1:${dnsPort}`]);

  const bed = await addressTestbed(['ipam pve', 'dns pdns', 'reversedns pdns', 'dnszone lab.test'], {
    'sdn/dns.cfg': section('powerdns: pdns', `url ${url}`, 'key key'),
    'sdn/subnets.cfg': subnet4() + subnet6,
  });
  await bed.put(100);
  await bed.sync();
  expect(bed.findings()).toMatch(/no zone for .*d\.f\.ip6\.arpa/);
  expect(await resolver.resolve4('vm100.lab.test')).toEqual(['192.0.2.9']);
  await expect(resolver.resolve6('vm100.lab.test')).rejects.toThrow('ENODATA');
  expect(await resolver.resolve4('net1-gw.lab.test')).toEqual(['10.0.0.1']);
  await addZone('d.f.ip6.arpa.');
  await bed.sync();
  expect(bed.findings()).toContain('vm100.lab.test. already has a record');
  await bed.put(100, vmText(100).replace('vm100', 'same'));
  await bed.sync();
  await bed.put(100, vmText(100).replace('vm100', 'Web'));
  await bed.sync();
  expect(bed.findings()).toBe('');
  expect(await resolver.resolve4('vm100.lab.test')).toEqual(['192.0.2.9']);
  expect(await resolver.resolve6('web.lab.test')).toEqual(['fd00::10']);
  expect(await resolver.resolvePtr('2.0.0.10.in-addr.arpa')).toEqual(['web.lab.test']);
  await bed.remove(100);
  await bed.sync();
  await expect(resolver.resolve4('web.lab.test')).rejects.toThrow('ENOTFOUND');
  expect(await resolver.resolve4('same.lab.test', { ttl: true })).toEqual([{ address: '10.0.0.2', ttl: 60 }]);
});
