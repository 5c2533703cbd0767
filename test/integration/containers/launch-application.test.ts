/** Tests launches from a registry: the image's volumes, the cache, permissions, and the check for a newer image. */
import { copyFile, readdir } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { type DockerRegistry, startDockerRegistry } from '../../support/containers/docker-registry.ts';
import { nginxImage, postgresImage } from '../../support/images/application-images.ts';
import { logIn } from '../../support/node/api-session.ts';

const login = { username: 'builder', password: 'registry-secret' };
let lab: ContainerLab;
let registry: DockerRegistry;

const cli = async (line: string) => (await lab.node.cli(...line.split(' '))).stdout;
const templates = () => join(lab.node.dataDir, 'storage/template/cache');

beforeAll(async () => {
  lab = await openContainerLab('apps');
  registry = await startDockerRegistry({ login, enter: lab.node.prefix });
  await cli(`registry set ${registry.host} --username builder --password ${login.password}`);
}, 300_000);
afterAll(async () => {
  await registry?.stop();
  await lab?.close();
});

test('launches with variables and volumes, reports a newer image, and reuses the download', {
  timeout: 400_000,
}, async () => {
  const image = await registry.push(await postgresImage(), 'team/db:1');
  const options = '--disk 1 --env POSTGRES_PASSWORD=x --env B=2 --volume /var/run/extra:64M --restart always';
  expect(await cli(`launch ${image} db ${options}`)).toContain('ryokan logs 100');
  const config = await cli('pct config 100');
  expect(config).toMatch(/^mp0: .*mp=\/run\/extra,.*size=64M/m);
  expect(config).toMatch(/^mp1: (?=.*backup=1).*mp=\/var\/lib\/postgresql\/data/m);
  expect(config).toMatch(/^onboot: 1/m);
  expect(await lab.inside(100, 'echo $B; stat -c %u $PGDATA; ls $PGDATA | grep -c lost || true')).toBe(
    '2\n999\n0',
  );

  expect(await cli('image check')).toContain('up to date');
  await registry.push(await nginxImage(), 'team/db:1');
  expect(await cli('image check db')).toContain('newer image available');
  await cli('pct destroy 100 --force 1');
  await cli(`launch ${image} web --disk 1 --refresh`);
  await cli('pct destroy 100 --force 1');
  expect((await readdir(templates())).filter((name) => name.startsWith('db_1-'))).toHaveLength(2);

  // A limited user cannot pull, but can launch what an administrator has pulled with a shared login.
  await cli('pveum user add dev@pve --password secret-enough');
  await cli('pveum acl modify / --users dev@pve --roles PVEVMAdmin,PVEDatastoreUser,PVESDNUser');
  const user = await logIn(lab.node.url, 'dev@pve', 'secret-enough');
  const launch = (params: object) =>
    user.run('POST', `${lab.node.path}/launch`, { name: 'web', disk: 1, ...params });
  await expect(launch({ image, refresh: 1 })).rejects.toThrow(/Sys.AccessNetwork/);
  await expect(launch({ image })).rejects.toThrow('is a private image');
  await cli(`registry set ${registry.host} --shared`);
  await registry.stop();
  await launch({ image });
  expect(await lab.inside(100, 'wget -qO- 127.0.0.1')).toContain('nginx is running');
  await cli('pct destroy 100 --force 1');
});

test('launches an uploaded image without a login', { timeout: 200_000 }, async () => {
  await copyFile(await nginxImage(), join(templates(), 'saved.tar'));
  const admin = await lab.node.admin();
  await admin.run('POST', `${lab.node.path}/launch`, {
    image: 'local:vztmpl/saved.tar',
    name: 'web',
    disk: 1,
  });
  expect(await lab.inside(100, 'wget -qO- 127.0.0.1')).toContain('nginx is running');
});

test('launches and updates from the path of an image archive, and launches its template', {
  timeout: 200_000,
}, async () => {
  const path = `./${relative(process.cwd(), await nginxImage())}`;
  await cli(`launch ${path} local --disk 1 --env A=1 --ssh-public-keys /dev/null`);
  await cli(`update-image local ${path} --wait 0`);
  expect(await cli('logs local')).toMatch(/starting nginx.*starting nginx/s);
  const vmid = /^(\d+) +local /m.exec(await cli('list'))?.[1];
  await cli(`pct stop ${vmid}`);
  const snapshot = /before-update-\S+/.exec(await cli(`pct listsnapshot ${vmid}`))?.[0];
  await cli(`pct delsnapshot ${vmid} ${snapshot}`);
  await cli(`pct template ${vmid}`);
  expect(await cli('launch local copy --timeout 20 --ssh-public-keys /dev/null')).toContain('ryokan logs');
});
