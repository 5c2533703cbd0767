/** Tests pulls from Debian's docker-registry: logins, a private CA, and the forms in which images are delivered. */
import { execFileSync } from 'node:child_process';
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { createCall } from '../../../packages/server/src/api/call.ts';
import { authorizeTemplate } from '../../../packages/server/src/api/handlers/lxc/lxc-tasks.ts';
import { Testbed } from '../../../packages/server/src/api/handlers/storage/testing/storage-testbed.ts';
import { changeOptions } from '../../../packages/server/src/config-store/documents/options-document.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { withImage } from '../../../packages/server/src/storage/sources/oci/image.ts';
import { type DockerRegistry, startDockerRegistry } from '../../support/containers/docker-registry.ts';
import { startRegistry } from '../../support/containers/oci-registry.ts';
import { Layout, tarFile } from '../../support/images/image-archives.ts';

const login = { username: 'builder', password: 'correct: horse' };
const user = 'puller@pve';
let folder: string;
let registry: DockerRegistry;
let bed: Testbed;
let ca: string;
let amd64Digest: string;

const layers = [tarFile([{ path: 'srv/mark', content: 'here' }])];
const zstd = { suffix: '+zstd', compress: (input: Buffer) => execFileSync('zstd', ['-c'], { input }) };

async function push(name: string, top: (layout: Layout) => object, ...options: string[]): Promise<void> {
  const layout = new Layout();
  await writeFile(join(folder, 'image.tar'), layout.archive([top(layout)]));
  await registry.push(join(folder, 'image.tar'), name, options);
}

beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-registries-'));
  const tls = { cert: join(folder, 'cert.pem'), key: join(folder, 'key.pem') };
  await run('openssl', [
    ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '1'],
    ...[
      '-subj',
      '/CN=registry',
      '-addext',
      'subjectAltName=IP:127.0.0.1',
      '-keyout',
      tls.key,
      '-out',
      tls.cert,
    ],
  ]);
  ca = await readFile(tls.cert, 'utf8');
  registry = await startDockerRegistry({ login, tls });
  const multiPlatform = (layout: Layout) => {
    // Debian 13's skopeo would add this annotation, which changes the digest of the index.
    const annotations = { 'io.github.containers.compression.zstd': 'true' };
    const amd64 = { ...layout.image({ layers, compression: zstd }), annotations };
    amd64Digest = amd64.digest;
    return layout.index([layout.attestation(), layout.image({ layers, architecture: 's390x' }), amd64]);
  };
  await push('app:multi', multiPlatform, '--all', '--preserve-digests');
  await push('app:docker', (layout) => layout.image({ layers }), '--format=v2s2');
  await push('app:s390x', (layout) => layout.image({ layers, architecture: 's390x' }));
  await push('chart:1', (layout) => layout.helmChart());
});
afterAll(async () => {
  await registry?.stop();
  await rm(folder, { recursive: true, force: true });
});
beforeEach(async () => {
  bed = await Testbed.make({
    [user]: {
      '/storage/local': ['Datastore.AllocateTemplate', 'Datastore.Audit'],
      '/nodes/pve1': ['Sys.AccessNetwork'],
    },
  });
});
afterEach(() => bed.cleanup());

const set = (settings: Record<string, unknown>) =>
  bed.call('PUT', `/cluster/registries/${registry.host}`, settings);
const pull = (name: string) =>
  bed.task('POST', '/nodes/pve1/storage/local/oci-registry-pull', { reference: `${registry.host}/${name}` });
const templates = () => join(bed.root, 'storage/template/cache');

it('pulls OCI and Docker manifests, and the right platform of an index, by tag or digest', async () => {
  await set({ ...login, ca });
  for (const name of ['app:multi', 'app:docker', `app@${amd64Digest}`, `app:any@${amd64Digest}`])
    expect((await pull(name)).status).toBe('OK');
  const files = await readdir(templates());
  expect(files).toHaveLength(4);
  for (const file of files) {
    const path = join(templates(), file);
    const reference = await withImage(path, { scratch: folder }, async ({ info, readTree }) => {
      await readTree({ maxEntries: 10, verifies: true });
      return info.reference;
    });
    expect(reference).toContain(`${registry.host}/app`);
  }
  // Other tools and earlier releases read the archive too.
  const copy = [`oci-archive:${join(templates(), 'app_docker.tar')}`, `dir:${join(folder, 'copy')}`];
  await run('skopeo', ['--insecure-policy', 'copy', ...copy]);
});

it('refuses a Helm chart and another architecture, and stores nothing', async () => {
  await set(login);
  expect((await pull('chart:1')).status).toMatch(/is a Helm chart/);
  expect((await pull('app:s390x')).status).toMatch(/built for linux\/s390x/);
  expect(await readdir(templates()).catch(() => [])).toEqual([]);
});

it('says what is missing: a login, the right password, or the CA', async () => {
  expect((await pull('app:docker')).status).toMatch(/store a login with 'ryokan registry set/);
  expect((await set({ username: 'builder' })).errors).toHaveProperty('password');
  await set({ ...login, password: 'wrong' });
  expect((await pull('app:docker')).status).toMatch(/the login of 'builder'/);
  await set({ ...login, insecure: false });
  expect((await pull('app:docker')).status).toMatch(/has a private CA/);
  expect((await set({ ca: 'text' })).errors).toHaveProperty('ca');
});

it('lends a login to other users only if it is shared, and never shows the password', async () => {
  await changeOptions(bed.services.store, 'datacenter.cfg', { set: { 'url-reach': 'any' } }, 'root@pam');
  const reference = `${registry.host}/app`;
  const tags = () => bed.call('GET', '/nodes/pve1/query-oci-repo-tags', { reference }, { user });
  await set(login);
  expect((await tags()).reason).toMatch(/is not shared with you/);
  await set({ shared: true });
  expect((await tags()).data).toContain('multi');
  const { data } = await bed.call('GET', '/cluster/registries', {});
  expect(data).toEqual([{ registry: registry.host, username: 'builder', shared: 1, insecure: 0 }]);
  expect(await readdir(join(bed.root, 'run'))).toEqual([]);
  await bed.call('DELETE', `/cluster/registries/${registry.host}`, {});
  expect((await tags()).reason).toMatch(/store a login/);
});

const useTemplate = (file: string, as: string) =>
  authorizeTemplate(
    bed.services,
    createCall(bed.services, { user: as, remote: 'local', source: new AbortController() }),
    `local:vztmpl/${file}`,
  );

it('lets other users create a container from a private image only while its login is shared', async () => {
  await set(login);
  expect((await pull('app:docker')).status).toBe('OK');
  await useTemplate('app_docker.tar', 'root@pam');
  await expect(useTemplate('app_docker.tar', user)).rejects.toThrow(/is a private image/);
  await set({ shared: true });
  await useTemplate('app_docker.tar', user);
  await bed.call('DELETE', `/cluster/registries/${registry.host}`, {});
  await expect(useTemplate('app_docker.tar', user)).rejects.toThrow(/is a private image/);
});

it('lets other users create a container from a public image that was pulled with a login', async () => {
  const layout = new Layout();
  const annotations = { 'org.opencontainers.image.ref.name': '1' };
  const served = join(folder, 'public');
  await mkdir(served);
  execFileSync('tar', ['-xC', served], {
    input: layout.archive([{ ...layout.image({ layers }), annotations }]),
  });
  const { host, stop } = await startRegistry(served, 'open');
  onTestFinished(stop);
  await bed.call('PUT', `/cluster/registries/${host}`, login);
  const params = { reference: `${host}/open:1` };
  expect((await bed.task('POST', '/nodes/pve1/storage/local/oci-registry-pull', params)).status).toBe('OK');
  await useTemplate('open_1.tar', user);
});
