/** Runs nginx, a small program and PostgreSQL from a Compose file, through a broken update to a restore on another node. */

import { chmod, cp, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { inProject } from '../../scripts/checkout.ts';
import {
  notesCompose,
  notesFiles,
  type StackNode,
  startStackNode,
  startStackRegistry,
  writeFiles,
} from '../support/containers/stack-project.ts';
import { postgresImage } from '../support/images/application-images.ts';
import { caddyFiles } from '../support/images/caddy.ts';
import { ensureDockerImage } from '../support/images/docker-image.ts';
import { createNamespace } from '../support/network/network-namespace.ts';

const timeout = 900_000;
const cleanups: (() => Promise<unknown>)[] = [];
let first: Awaited<ReturnType<typeof startSite>>;
let registry: Awaited<ReturnType<typeof startStackRegistry>>;
let nas: string;

/** Starts a node at 192.0.2.10, and another computer in its network. */
async function startSite(name: string) {
  const site = await startStackNode(name);
  const desk = await createNamespace();
  cleanups.push(site.stop, () => desk.remove());
  const uplink = `ip link add eno1 type veth peer name eth0 netns ${desk.name}
    ip address add 192.0.2.10/24 dev eno1; ip link set eno1 up; ip route add default via 192.0.2.77`;
  await site.node.namespace.run('sh', '-ec', uplink);
  await desk.run('sh', '-ec', 'ip address add 192.0.2.77/24 dev eth0; ip link set eth0 up');
  await site.ryokan(`pvesm add dir nas --path ${nas} --content backup`);
  const curl = (...args: string[]) => desk.run('curl', '-fsS', '--noproxy', '*', '--max-time', '20', ...args);
  return { ...site, curl, notes: (text = '') => curl(`http://192.0.2.10:8080/notes?${text}`) };
}

const revisionOf = ({ ryokan }: StackNode, service: string) =>
  ryokan(`exec wiki --service ${service} -- cat /etc/image-revision`);

beforeAll(async () => {
  await ensureDockerImage();
  nas = await mkdtemp(join(tmpdir(), 'ry-'));
  await chmod(nas, 0o755);
  cleanups.push(() => rm(nas, { recursive: true, force: true }));
  first = await startSite('stack1');
  registry = await startStackRegistry(first);
  cleanups.push(registry.stop);
}, 1_800_000);

afterAll(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
}, timeout);

describe('a stack', { timeout }, () => {
  test('starts with one command, and takes a row from another computer', async () => {
    const env = `REGISTRY=${registry.forGuests}\nDB_REGISTRY=${registry.host}\n`;
    await writeFiles(first.folder, {
      ...notesFiles,
      '.env': `${env}DB_PASSWORD=secret\n`,
      'diary.txt': 'private',
    });
    expect(await first.ryokan('launch ./compose.yaml wiki --disk 3')).toMatch(
      /^web +running .* 192\.0\.2\.10:8080 -> 80/m,
    );
    expect(await first.notes('first')).toBe('first\n');
    expect(await first.ryokan('exec wiki -- ls -A /srv/stack')).toBe('.env\napp\ncompose.yaml\nnginx.conf\n');
  });

  test('lists, reads and restarts single services', async () => {
    expect(await first.ryokan('list wiki')).toMatch(/^app +healthy .*^db +healthy /ms);
    expect(await first.ryokan('logs wiki web')).toContain('GET /notes?first');
    await first.ryokan('restart wiki --service web');
    expect((await first.ryokan('logs wiki web')).match(/starting nginx/g)).toHaveLength(2);
    const settings = "docker inspect -f '{{.HostConfig.LogConfig.Config}}' stack-web-1; ip -4 route";
    expect(await first.ryokan('exec wiki -- sh -c', settings)).toMatch(/max-size:10m.*172\.27\.22\d\.0\/24/s);
  });

  test('goes back from a broken update, with its images and data', async () => {
    await registry.push(await postgresImage(2), 'postgres:17');
    const migration = "psql -h db -U postgres -c ''drop table notes''; echo the migration has failed; exit 3";
    await writeFiles(first.folder, { 'compose.yaml': notesCompose.replace('trap exit TERM', migration) });
    const { code, stderr } = await first.attempt('apply wiki ./compose.yaml --pull');
    expect(stderr).toMatch(/previous state again: the service 'app' has exited \(exit code 3\)/);
    expect(stderr).toMatch(/Its last lines:\n {2}DROP TABLE\n {2}the migration has failed/);
    expect(code).not.toBe(0);
    expect(await first.notes()).toBe('first\n');
    expect(await first.ryokan('exec wiki -- cat /srv/stack/compose.yaml')).toBe(notesCompose);
    expect([await revisionOf(first, 'app'), await revisionOf(first, 'db')]).toEqual(['1\n', '1\n']);
  });

  test('gets newer images, and HTTPS from the example of the manual', async () => {
    const manual = await readFile(inProject('docs/guide/stacks.md'), 'utf8');
    await cp(await caddyFiles(), join(first.folder, 'caddy'), { recursive: true });
    await writeFiles(first.folder, {
      'compose.override.yaml': /```yaml\n(.*?caddy.*?)```/s.exec(manual)?.[1] ?? '',
      // Docker Hub is out of reach. Caddy signs the certificates of names under `localhost` itself.
      'compose.yaml': notesCompose.replace(
        'services:',
        '$&\n  https: { build: ./caddy, pull_policy: build }',
      ),
      'caddy/Dockerfile': `FROM ${registry.forGuests}/nginx:stable\nCOPY caddy /usr/bin/\nCOPY lib /lib/x86_64-linux-gnu/\nENV XDG_DATA_HOME=/data\n`,
      '.env': `${await readFile(join(first.folder, '.env'))}DOMAIN=wiki.localhost\n`,
    });
    expect(await first.ryokan('apply wiki ./compose.yaml --pull')).toContain('192.0.2.10:443 -> 443');
    expect([await revisionOf(first, 'app'), await revisionOf(first, 'db')]).toEqual(['2\n', '2\n']);
    const authority = 'exec wiki --service https -- cat /data/caddy/pki/authorities/local/root.crt';
    await writeFiles(first.folder, { 'root.crt': await first.ryokan(authority) });
    const options = ['--cacert', join(first.folder, 'root.crt'), '--connect-to', '::192.0.2.10:'];
    expect(await first.curl(...options, 'https://wiki.localhost/notes?second')).toBe('first\nsecond\n');
    expect((await first.attempt('update-image wiki')).stderr).toContain('already has these files and images');
  });

  test('returns by itself after a restore on another node', async () => {
    await first.ryokan('backup wiki --storage nas');
    await first.ryokan('stop wiki --force');
    const second = await startSite('stack2');
    const [backup] = (await readdir(join(nas, 'dump'))).filter((name) => /\.tar(?:\.zst)?$/.test(name));
    await second.ryokan(`pct restore 100 nas:backup/${backup}`);
    await second.ryokan('start wiki');
    const verdict = () => second.ryokan('list --output-format json');
    await expect.poll(verdict, { timeout: 300_000, interval: 3000 }).toMatch(/"service": ?"healthy"/);
    await second.ryokan('apply wiki --forward');
    await expect.poll(() => second.notes(), { timeout: 30_000, interval: 1000 }).toBe('first\nsecond\n');
  });
});
