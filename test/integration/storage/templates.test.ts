/**
 * Tests the template catalog against a local web server with its own signing key, and pulling images from an
 * OCI registry.
 */
import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Testbed } from '../../../packages/server/src/api/handlers/storage/testing/storage-testbed.ts';
import { changeOptions } from '../../../packages/server/src/config-store/documents/options-document.ts';
import type { EgressPolicy } from '../../../packages/server/src/host/net/egress-policy.ts';
import { proxySocket, withEgressProxy } from '../../../packages/server/src/host/net/egress-proxy.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { nodeMounts, sandboxed, sandboxNode } from '../../../packages/server/src/host/process/sandbox.ts';
import { defaultTemplates } from '../../../packages/server/src/storage/sources/templates/defaults.ts';
import { type Registry, startRegistry } from '../../support/containers/oci-registry.ts';
import { makeSigningKey } from '../../support/containers/signing-key.ts';
import { makeImage } from '../../support/images/oci-image.ts';
import { projectRoot } from '../../support/node/node.ts';

let folder: string;
let bed: Testbed;
const privileges = ['Datastore.AllocateTemplate', 'Datastore.Audit'] as const;

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-templates-'));
});
afterAll(() => rm(folder, { recursive: true, force: true }));
beforeEach(async () => {
  bed = await Testbed.make({
    'inside@pve': { '/storage/local': privileges },
    'outside@pve': { '/storage/local': privileges, '/nodes/pve1': ['Sys.AccessNetwork'] },
  });
});
afterEach(() => bed.cleanup());

const defaults = defaultTemplates().map(({ offer }) => offer.template);

const filesOnDisk = async () => [
  ...(await readdir(join(bed.root, 'storage/template/cache')).catch(() => [])),
  ...(await readdir(join(bed.root, 'spool'))),
  ...(await readdir(join(bed.root, 'run'))),
];

describe('template catalog', () => {
  let server: Server;
  let base: string;
  let files: Map<string, Buffer>;
  const template = Buffer.from('a template');
  const sha512 = createHash('sha512').update(template).digest('hex');
  const md5 = createHash('md5').update(template).digest('hex');
  const stanza = (name: string, more: string) =>
    `Package: ${name}\nVersion: 12.7-1\nType: lxc\nOS: debian-12\nSection: system\nArchitecture: amd64\n${more}` +
    `Description: Debian 12\n A small system.\n .\n For tests.\n`;
  const index = [
    stanza('good', `Location: system/good_1.tar.zst\nsha512sum: ${sha512}\nmd5sum: 0\n`),
    stanza('old', `Location: system/old_1.tar.gz\nmd5sum: ${md5}\n`),
    stanza('wrong', `Location: system/wrong_1.tar.gz\nsha512sum: ${'0'.repeat(128)}\n`),
    stanza('bare', 'Location: system/bare_1.tar.gz\n'),
    stanza('evil', 'Location: ../../etc/passwd\n'),
    'no stanza at all',
  ].join('\n');

  beforeAll(async () => {
    await writeFile(join(folder, 'aplinfo.dat'), index);
    for (const name of ['signer', 'stranger']) {
      const key = await makeSigningKey(join(folder, `gpg-${name}`));
      await key.sign(join(folder, 'aplinfo.dat'), join(folder, `${name}.asc`));
      if (name === 'signer') await key.export(join(folder, 'keys.gpg'));
    }
    server = createServer((request, response) => {
      const body = files.get(request.url ?? '');
      if (body) response.writeHead(200, { 'content-length': body.length }).end(body);
      else response.writeHead(404).end();
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  afterAll(() => server.close());
  beforeEach(async () => {
    files = new Map([
      ['/images/aplinfo.dat.gz', gzipSync(index)],
      ['/images/aplinfo.dat', Buffer.from(index)],
      ['/images/aplinfo.dat.asc', await readFile(join(folder, 'signer.asc'))],
      ...['good_1.tar.zst', 'old_1.tar.gz', 'wrong_1.tar.gz'].map(
        (name) => [`/images/system/${name}`, template] as const,
      ),
    ]);
    await setCatalog(`${base}/images/aplinfo.dat.gz,keyring=${join(folder, 'keys.gpg')}`);
  });

  const setCatalog = (text: string) =>
    changeOptions(bed.services.store, 'datacenter.cfg', { set: { 'template-catalogue': text } }, 'root@pam');
  const list = () => bed.call('GET', '/nodes/pve1/aplinfo');
  const downloadTemplate = (name: string) =>
    bed.task('POST', '/nodes/pve1/aplinfo', { storage: 'local', template: name });

  it('lists the catalog and keeps the cached copy when an update fails', async () => {
    const { data } = await list();
    expect((data as { template: string }[]).map((entry) => entry.template)).toEqual([
      ...['good_1.tar.zst', 'old_1.tar.gz', 'wrong_1.tar.gz', 'bare_1.tar.gz'],
      ...defaults,
    ]);
    expect((data as unknown[])[0]).toMatchObject({
      package: 'good',
      headline: 'Debian 12',
      description: 'A small system.\n\nFor tests.',
      section: 'system',
      source: `${base}/images`,
      location: 'system/good_1.tar.zst',
      sha512sum: sha512,
    });
    files.clear();
    expect((await list()).data).toEqual(data);
    const update = await bed.task('PUT', '/nodes/pve1/aplinfo');
    expect(update.status).toMatch(/404/);
    expect((await list()).data).toEqual(data);
  });

  it('reads an uncompressed catalog', async () => {
    await setCatalog(`url=${base}/images/aplinfo.dat,keyring=${join(folder, 'keys.gpg')}`);
    expect((await list()).data).toHaveLength(4 + defaults.length);
  });

  it.each<[string, () => Promise<unknown> | unknown, RegExp]>([
    [
      'a stranger has signed',
      async () => files.set('/images/aplinfo.dat.asc', await readFile(join(folder, 'stranger.asc'))),
      /not signed by a key/,
    ],
    [
      'was changed',
      () => files.set('/images/aplinfo.dat.gz', gzipSync(`${index}\n`)),
      /not signed by a key.*BAD|bad/i,
    ],
    ['has no signature', () => files.delete('/images/aplinfo.dat.asc'), /404/],
    ['is not there', () => files.clear(), /404/],
    ['is no gzip file', () => files.set('/images/aplinfo.dat.gz', Buffer.from('x')), /cannot unpack/],
    [
      'comes over http without a signature',
      () => setCatalog(`${base}/images/aplinfo.dat`),
      /needs a signature/,
    ],
    [
      'has a keyring that is not there',
      () => setCatalog(`${base}/images/aplinfo.dat,keyring=/nowhere`),
      /cannot be read/,
    ],
  ])('rejects an invalid catalog: %s', async (_what, change, text) => {
    await change();
    expect((await list()).reason).toMatch(text);
    expect(await filesOnDisk()).toEqual([]);
  });

  it('offers the default Debian and OCI templates when no catalog is configured', async () => {
    await changeOptions(
      bed.services.store,
      'datacenter.cfg',
      { set: {}, delete: 'template-catalogue' },
      'root@pam',
    );
    const { data } = await list();
    expect((data as { template: string }[]).map((entry) => entry.template)).toEqual(defaults);
    expect(defaults).toEqual(
      expect.arrayContaining([expect.stringMatching(/^debian-12-.*zst$/), 'nginx_stable.tar']),
    );
    expect((await bed.task('PUT', '/nodes/pve1/aplinfo')).status).toBe('OK');
    // The download succeeds immediately if the template already exists.
    await mkdir(join(bed.root, 'storage/template/cache'), { recursive: true });
    await writeFile(join(bed.root, 'storage/template/cache/nginx_stable.tar'), 'x');
    expect((await downloadTemplate('nginx_stable.tar')).status).toBe('OK');
  });

  it('verifies downloads against the checksum in the catalog', async () => {
    expect((await downloadTemplate('good_1.tar.zst')).status).toBe('OK');
    expect((await downloadTemplate('old_1.tar.gz')).lines.join('\n')).toMatch(/md5 checksum matches/);
    expect(await filesOnDisk()).toEqual(['good_1.tar.zst', 'old_1.tar.gz']);
    const again = await downloadTemplate('good_1.tar.zst');
    expect([again.status, again.lines.at(-1)]).toEqual(['OK', 'the checksum matches']);
    await writeFile(join(bed.root, 'storage/template/cache/good_1.tar.zst'), 'another');
    expect((await downloadTemplate('good_1.tar.zst')).status).toMatch(/checksum mismatch/);
  });

  it('rejects a wrong or missing checksum, an unknown template and an unauthorized user', async () => {
    expect((await downloadTemplate('wrong_1.tar.gz')).status).toMatch(/checksum mismatch/);
    expect(await filesOnDisk()).toEqual([]);
    const send = (name: string, user?: string) =>
      bed.call('POST', '/nodes/pve1/aplinfo', { storage: 'local', template: name }, user ? { user } : {});
    expect((await send('bare_1.tar.gz')).errors?.template).toMatch(/no checksum/);
    expect((await send('passwd')).errors?.template).toMatch(/no such template/);
    expect((await send('good_1.tar.zst', 'nobody@pve')).status).toBe(403);
    expect((await send('good_1.tar.zst', 'inside@pve')).status).toBe(200);
    await bed.tasks.at(-1)?.ended;
  });
});

describe('OCI registry', () => {
  let registry: Registry;
  beforeAll(async () => {
    const layout = join(folder, 'layout');
    await makeImage(layout, { tag: 'v1', files: { 'etc/motd': 'hello\n' } });
    registry = await startRegistry(layout, 'team/app');
  });
  afterAll(() => registry.stop());

  it('lists the tags of a repository', async () => {
    const send = (reference: string) => bed.call('GET', '/nodes/pve1/query-oci-repo-tags', { reference });
    expect((await send(`${registry.host}/team/app`)).data).toEqual(['v1']);
    expect((await send(`${registry.host}/team/none`)).reason).toMatch(/could not be pulled/);
    expect((await send('127.0.0.1:1/team/app')).reason).toMatch(/refused/);
    expect((await send('UPPER/../x')).errors).toHaveProperty('reference');
  });

  it("lets only node administrators connect to the node's own addresses", async () => {
    const user = 'outside@pve';
    const refused = /no permission to make this node connect/;
    const reference = `${registry.host}/team/app`;
    const tags = await bed.call('GET', '/nodes/pve1/query-oci-repo-tags', { reference }, { user });
    expect([tags.status, tags.reason]).toEqual([403, expect.stringMatching(refused)]);
    const base = '/nodes/pve1/storage/local';
    for (const [path, params] of [
      ['oci-registry-pull', { reference: `${reference}:v1` }],
      ['build-template', { distribution: 'debian', suite: 'bookworm', mirror: `http://${registry.host}/` }],
    ] as const) {
      expect((await bed.call('POST', `${base}/${path}`, params, { user })).status).toBe(200);
      await bed.tasks.at(-1)?.ended;
      expect(bed.tasks.at(-1)?.status).toMatch(refused);
    }
    expect(await filesOnDisk()).toEqual([]);
  });

  it('can be reached from a sandbox that has no network, but only through the egress proxy', async () => {
    const fetches = (target: string) =>
      `fetch(${target}).then((r) => r.text()).then(console.log, (e) => console.log(String(e.cause)))`;
    const direct = fetches(`'http://${registry.host}/v2/'`);
    const proxied = `const http = require('http'); http.get(process.env.http_proxy, { path: 'http://${registry.host}/v2/' }, (r) => r.pipe(process.stdout))`;
    const send = (reach: EgressPolicy, script: string) =>
      withEgressProxy(reach, { folder }, async (socket) => {
        const relay = join(projectRoot, 'dist/egress-relay.js');
        const read = { ...nodeMounts(), '/program/relay.mjs': relay };
        const command = await sandboxed({ read, write: { [proxySocket]: socket } }, sandboxNode, [
          ...['/program/relay.mjs', sandboxNode, '-e', script],
        ]);
        return (await run(command.program, command.args)).stdout.trim();
      });
    expect(await send('any', proxied)).toBe('{}');
    expect(await send('network', proxied)).toMatch(/no permission to make this node connect/);
    expect(await send('any', direct)).toMatch(/ECONNREFUSED/);
  });

  it('pulls an image as a container template', async () => {
    const path = '/nodes/pve1/storage/local/oci-registry-pull';
    const pulled = await bed.task('POST', path, { reference: `${registry.host}/team/app:v1` });
    expect([pulled.status, pulled.lines.at(-1)]).toEqual(['OK', "created volume 'local:vztmpl/app_v1.tar'"]);
    expect(await filesOnDisk()).toEqual(['app_v1.tar']);
    const { stdout } = await run('tar', ['-tf', join(bed.root, 'storage/template/cache/app_v1.tar')]);
    expect(stdout).toMatch(/^oci-layout$/m);
    const again = await bed.call('POST', path, { reference: `${registry.host}/team/app:v1` });
    expect(again.reason).toMatch(/already exists/);
    const named = { reference: `${registry.host}/team/app:v2`, filename: 'mine' };
    expect((await bed.task('POST', path, named)).status).toMatch(/could not be pulled/);
    expect(await filesOnDisk()).toEqual(['app_v1.tar']);
    expect((await bed.call('POST', path, named, { user: 'inside@pve' })).status).toBe(403);
  });
});
