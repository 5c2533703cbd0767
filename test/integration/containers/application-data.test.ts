/**
 * Tests what an application gets from its launch, and that an image update keeps the files outside its volumes.
 *
 * @module-tag safety
 */
import { readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type ContainerLab, openContainerLab } from '../../support/containers/containers.ts';
import { type DockerRegistry, startDockerRegistry } from '../../support/containers/docker-registry.ts';
import { busyboxApplication, serve } from '../../support/images/busybox-application.ts';
import { SmallFileSystem } from '../../support/storage/small-file-system.ts';

let disk: SmallFileSystem;
let lab: ContainerLab;
let registry: DockerRegistry;

const cli = async (line: string) => {
  const { stdout, stderr } = await lab.node.cli(...line.split(' '));
  return stdout + stderr;
};
const failing = async (line: string) => {
  const { stdout, stderr } = await lab.node.cliWith(
    { okCodes: [1, 255], timeout: 200_000 },
    ...line.split(' '),
  );
  return stdout + stderr;
};
const archiveOf = (volid: string) =>
  join(lab.node.dataDir, 'storage/template/cache', volid.split('/')[1] ?? '');

beforeAll(async () => {
  // The node does not see later mounts.
  disk = new SmallFileSystem(join(tmpdir(), `ry-small-${process.pid}`), 100);
  lab = await openContainerLab('appdata');
  registry = await startDockerRegistry({ enter: lab.node.prefix });
}, 300_000);
afterAll(async () => {
  await registry?.stop();
  await lab?.close();
  disk?.remove();
  await rm(disk.path, { recursive: true });
});

test('launches with an env file, a user, a port and a file of the node', async () => {
  const report = `echo "$A|$B|$KEY|$TERM|$(id -u)|$(cat /etc/app.conf)"`;
  const image = await busyboxApplication(lab, 'options', `${report}; ${serve}`, {
    'etc/app.conf': 'of the image',
  });
  const [env, conf] = [join(lab.folder, 'app.env'), join(lab.folder, 'app.conf')];
  await writeFile(env, '# note\nA=p#ss\nB=1\nKEY="one\ntwo"\n');
  await writeFile(conf, 'of the node', { mode: 0o644 });
  const options = `--disk 1 --memory 128 --no-image-volumes -p 18080:80 --volume ${conf}:/etc/app.conf:ro`;
  await cli(`launch ${image} app ${options} --env-file ${env} -e B=2 --user 1234`);
  expect(await cli('logs app')).toBe(`p#ss|2|one\ntwo|xterm|1234|of the node\n`);
  expect(await cli('port-forward list')).toMatch(/18080.*\b80\b/);
  expect(await failing(`launch ${image} other ${options}`)).toContain('18080 is already forwarded');
  await expect(lab.inside(100, 'echo x >/etc/app.conf')).rejects.toThrow();
  expect(await readFile(conf, 'utf8')).toBe('of the node');

  await cli('pct set 100 --env-set B=3 --env-delete A');
  await cli('pct set 100 --env-set C=4');
  expect((await lab.config(100)).env).toBe('B=3\0KEY=one\ntwo\0C=4');
  await cli('pct destroy 100 --force 1');
});

test('keeps the files outside the volumes through updates, and names those that the image changes too', async () => {
  const image = (name: string, conf: string) =>
    busyboxApplication(lab, name, `echo started; ${serve}`, { 'etc/app.conf': conf, 'etc/version': name });
  const state = () =>
    lab.inside(110, 'echo $(cat /etc/version /etc/app.conf /state/*/row; stat -c %u /state)');
  await lab.create(110, { ostemplate: await image('v1', 'a\n'), start: 1 });
  const write =
    'mkdir -p "/state/$(printf "a \\377")" && cd /state/* && echo " row" >row && echo " mine" >/etc/app.conf';
  await lab.inside(110, `${write} && busybox chown 33 /state`);
  expect(await cli(`update-image 110 ${await image('v2', 'a\n')} --wait 0`)).toMatch(
    /keeping .*\/etc\/app.conf.*\/state/,
  );
  expect(await state()).toBe('v2 mine row 33');

  const third = await image('v3', ' theirs\n');
  const log = await cli('logs 110');
  expect(await failing(`update-image 110 ${third} --wait 0`)).toMatch(
    /new image: \/etc\/app.conf\. .*changed-files/,
  );
  expect([await state(), await cli('logs 110')]).toEqual(['v2 mine row 33', log]);
  await cli(`update-image 110 ${third} --wait 0 --changed-files prefer-image`);
  expect(await state()).toBe('v3 theirs row 33');

  // Release 0.3.0 has left no list.
  await lab.inside(110, 'rm /.ryokan-image-files; echo " later" >/etc/added');
  expect(await cli(`update-image 110 ${third} --wait 0`)).toContain('by their dates');
  expect(await lab.inside(110, 'cat /etc/added')).toContain('later');
  await cli(`update-image 110 ${third} --wait 0 --changed-files discard`);
  expect(await lab.inside(110, 'ls /etc /')).not.toMatch(/added|state/);
  await lab.power(110, 'stop');
}, 300_000);

test('keeps deleted files deleted through updates, and names those that the image changes', async () => {
  const image = (name: string, site: string) =>
    busyboxApplication(lab, name, serve, {
      'opt/default-site': site,
      'opt/setup/page': 'a',
      'opt/version': name,
    });
  const update = async (name: string, site: string) => `update-image 111 ${await image(name, site)} --wait 0`;
  const files = () => lab.inside(111, 'echo $(ls /opt) $(cat /opt/version)');
  await lab.create(111, { ostemplate: await image('d1', 'a'), start: 1 });
  await lab.inside(111, 'rm -r /opt/default-site /opt/setup');
  expect(await cli(await update('d2', 'a'))).toMatch(
    /deleted in the container: \/opt\/default-site, \/opt\/setup$/m,
  );
  expect(await files()).toBe('version d2');
  const third = await update('d3', 'b');
  expect(await failing(third)).toContain('new image: /opt/default-site. ');
  await cli(`${third} --changed-files prefer-image`);
  expect(await files()).toBe('default-site version d3');
  await lab.power(111, 'stop');
}, 300_000);

test('names the storage if it is full, or fills up during an update', async () => {
  await lab.node.addStorage({ storage: 'small', type: 'dir', path: disk.path, content: 'rootdir' });
  await lab.create(130, { ostemplate: await busyboxApplication(lab, 'small', serve), rootfs: 'small:0.1' });
  onTestFinished(async () => void (await cli('pct destroy 130 --force 1')));
  const large = await busyboxApplication(lab, 'large', serve, { 'etc/large': 'x'.repeat(16 * 1024 ** 2) });
  const before = await lab.config(130);
  for (const freeMib of [0, 1, 3, 8]) {
    disk.fill(freeMib * 1024 ** 2);
    const output = await failing(`update-image 130 ${large}`).finally(() => disk.release());
    expect.soft(output).toContain("the storage 'small' is full. Free");
    expect(await lab.config(130)).toEqual(before);
  }
});

test('gives a catalog image its volumes, and checks for a newer one without fetching the manifest', async () => {
  const push = async (name: string) =>
    registry.push(archiveOf(await busyboxApplication(lab, name, serve)), 'library/nginx:1');
  const output = await cli(`launch ${await push('first')} web --disk 1`);
  expect(await cli(`pct config ${/logs (\d+)/.exec(output)?.[1]}`)).toMatch(
    /^mp\d: .*mp=\/usr\/share\/nginx\/html/m,
  );
  const check = async () => {
    const before = registry.requests().length;
    const status = await cli('image check');
    return [
      status,
      registry
        .requests()
        .slice(before)
        .filter((line) => line.includes('/manifests/')),
    ];
  };
  const head = ['HEAD /v2/library/nginx/manifests/1'];
  expect(await check()).toEqual([expect.stringContaining('up to date'), head]);
  await push('second');
  expect(await check()).toEqual([expect.stringContaining('newer image'), head]);
});
