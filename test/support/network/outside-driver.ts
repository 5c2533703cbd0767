/**
 * Runs inside a private network namespace. `FOLDER` starts the imitated servers. `FOLDER HOST [PROXY]` also lets every
 * user of the connector contact HOST, prints the outcomes as JSON and exits.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { connect } from 'node:http2';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { messageOf } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { fetchWithRetries } from '../../../packages/installer/src/unattended/http.ts';
import { withDirectory } from '../../../packages/server/src/access/realms/directory/connection.ts';
import { directorySettings } from '../../../packages/server/src/access/realms/directory/settings.ts';
import { discover } from '../../../packages/server/src/access/realms/openid/provider.ts';
import { openIdSettings } from '../../../packages/server/src/access/realms/openid/settings.ts';
import { acmeRequest } from '../../../packages/server/src/certificates/acme/directory.ts';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { presentedFingerprint } from '../../../packages/server/src/host/net/connector.ts';
import { withEgressProxy } from '../../../packages/server/src/host/net/egress-proxy.ts';
import { setDatacenterProxy } from '../../../packages/server/src/host/net/proxy.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { PveApi } from '../../../packages/server/src/import/pve/api.ts';
import { ImageFetcher } from '../../../packages/server/src/launch/images/fetch.ts';
import { sendRequest, tcpExporter } from '../../../packages/server/src/metrics/exporters/transports.ts';
import { jsonClient } from '../../../packages/server/src/network/sdn/ipam/external/http.ts';
import { requireSection } from '../../../packages/server/src/notifications/config.ts';
import { createSection, type Values } from '../../../packages/server/src/notifications/edit.ts';
import { sendTest } from '../../../packages/server/src/notifications/outbox.ts';
import { BackupServerApi } from '../../../packages/server/src/storage/datastore/pbs/api.ts';
import { S3Client } from '../../../packages/server/src/storage/datastore/s3/client.ts';
import { Transport } from '../../../packages/server/src/storage/sources/vmware/transport.ts';
import { disk, image, startOutsideServers } from './outside-servers.ts';

const [folder = '', server = '', proxy] = process.argv.slice(2);
const capath = join(folder, 'server.pem');
const { backupServer, proxyRequests } = await startOutsideServers(await readFile(capath, 'utf8'));
const { fingerprint } = backupServer;
const { signal } = new AbortController();
const store = new MemoryStore();
const paths = dataPaths(join(folder, `data-${process.pid}`));
const ok = '{"data":"ok"}';

async function s3(endpoint: string, ownProxy?: string) {
  const bucket = { endpoint, bucket: 'b', region: 'r', accessKey: 'a', secretKey: 's', proxy: ownProxy };
  const client = new S3Client(bucket, { budgetMs: 0 });
  await client.put('key', image);
  assert.equal(String(await client.get('key')), ok);
}

async function notify(type: string, values: Values) {
  await createSection(store, type, type, values, { author: 'test', reach: 'any' });
  await sendTest({ store, paths }, requireSection(store, type, type), 'one');
}

const realm = (type: 'openid' | 'ldap', options: Record<string, string>) => ({
  realm: 'test',
  type,
  options: new Map(Object.entries(options)),
});
const openId = (url: string) =>
  discover(openIdSettings(realm('openid', { 'issuer-url': url, 'client-id': 'id', capath }), undefined));
const program = (url: string) =>
  withEgressProxy(
    'any',
    'loopback',
    async (local) =>
      assert.equal((await run('curl', ['-fsS', '--cacert', capath, '-x', local, url])).stdout, ok),
    proxy,
  );

const users: Record<string, () => Promise<unknown>> = {
  async image() {
    const entry = { id: 'test', url: `https://${server}`, file: 'image.qcow2', checksums: 'SHA256SUMS' };
    const fetcher = new ImageFetcher({ store, paths }, entry, { signal, log() {}, progress() {} });
    assert.deepEqual(await readFile(await fetcher.fetch(await fetcher.currentBuild())), image);
  },
  acme: async () =>
    assert.equal((await acmeRequest(store, `https://${server}`, { method: 'GET', reach: 'any' })).body, ok),
  webhook: () => notify('webhook', { url: `http://${server}/hook`, method: 'post' }),
  'program-http': () => program(`http://${server}/`),
  'program-https': () => program(`https://${server}/`),
  'openid-http': () => openId(`http://${server}`),
  'openid-https': () => openId(`https://${server}`),
  's3-http': () => s3(`http://${server}`),
  's3-https': () => s3(`https://${server}`),
  's3-own-proxy': () => s3(`https://${server}`, proxy && new URL(proxy).origin),
  async pbs() {
    const login = { username: backupServer.token, password: backupServer.secret };
    const api = new BackupServerApi({ server, port: 8007, fingerprint }, login);
    const path = '/backup?store=store&backup-type=vm&backup-id=100&backup-time=1800000000';
    const socket = await api.upgrade(path, 'proxmox-backup-protocol-v1');
    const session = connect(`https://${server}`, { createConnection: () => socket });
    await new Promise((resolve, reject) => session.on('remoteSettings', resolve).on('error', reject));
  },
  async vmware() {
    const transport = new Transport({ server, port: 443, fingerprint });
    assert.equal(await text(transport.body(await transport.send({ method: 'GET', path: '/sdk' }))), ok);
    const chunks: Buffer[] = [];
    for await (const chunk of transport.bulk({ path: '/disk', headers: {}, offset: 0, length: disk.length }))
      chunks.push(Buffer.from(chunk));
    assert(Buffer.concat(chunks).equals(disk));
  },
  pve: () =>
    new PveApi({ server, port: 443, username: 'a@pam!t', password: 's', fingerprint }, signal).get(
      Type.Literal('ok'),
      '/version',
    ),
  fingerprint: async () => assert.equal((await presentedFingerprint(server, 443)).toLowerCase(), fingerprint),
  ipam: () => jsonClient({ id: 'test', type: 'netbox', url: `https://${server}` }, {}, signal)('GET', '/api'),
  'metrics-http': () => sendRequest(`https://${server}/write`, { method: 'POST', body: 'a', reach: 'any' }),
  installer: () =>
    fetchWithRetries(
      { url: `https://${server}/answer`, json: {} },
      { say() {}, sleep: () => Promise.reject(new Error('a retry was needed')) },
    ),
  graphite: () => tcpExporter({ server, port: 2003, reach: 'any' }, () => []).send([image], signal),
  smtp: () =>
    notify('smtp', { server, mode: 'insecure', 'from-address': 'a@example.com', mailto: ['b@example.com'] }),
  ldap: () =>
    withDirectory(
      directorySettings(
        realm('ldap', { server1: server, mode: 'ldap', base_dn: 'dc=test', user_attr: 'uid' }),
        undefined,
      ),
      { connect: 10_000, answer: 10_000 },
      async () => {},
    ),
};

export interface Outcomes {
  /** `ok` or an error message, by user. */
  readonly users: Record<string, string>;
  readonly proxyRequests: string[];
}

if (server === '') process.stdout.write('ready\n');
else {
  setDatacenterProxy(() => proxy);
  if (proxy)
    await store.commit([], [{ path: 'datacenter.cfg', text: `http_proxy: ${proxy}\n` }], { author: 'test' });
  const entries = await Promise.all(
    Object.entries(users)
      .filter(([name]) => !process.env.OMITTED_USERS?.split(',').includes(name))
      .map(async ([name, use]) => [name, await use().then(() => 'ok', messageOf)]),
  );
  const outcomes: Outcomes = { users: Object.fromEntries(entries), proxyRequests };
  process.stdout.write(`\n${JSON.stringify(outcomes)}`, () => process.exit());
}
