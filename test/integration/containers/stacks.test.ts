/** Tests what a stack does with mistakes in its project, with a limited user, and in a class. */
import { randomBytes } from 'node:crypto';
import { symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { startDockerRegistry } from '../../support/containers/docker-registry.ts';
import {
  type StackNode,
  startStackNode,
  startStackRegistry,
  writeFiles,
} from '../../support/containers/stack-project.ts';
import { nginxImage } from '../../support/images/application-images.ts';
import { ensureDockerImage } from '../../support/images/docker-image.ts';
import { logIn } from '../../support/node/api-session.ts';

const options = { timeout: 600_000 };
let site: StackNode;
let registry: Awaited<ReturnType<typeof startStackRegistry>>;

const web = (lines = '', image = `${registry.forGuests}/nginx:stable`) =>
  `services:\n  web:\n    image: ${image}\n    ${lines}\n`;

const serviceStarts = () =>
  site.ryokan('exec job -- sh -ec', "docker inspect -f '{{.State.StartedAt}}' $(docker ps -q)");

beforeAll(async () => {
  await ensureDockerImage();
  site = await startStackNode('stacks');
  registry = await startStackRegistry(site);
}, 1_800_000);

afterAll(async () => {
  await registry?.stop();
  await site?.stop();
}, options.timeout);

test.for([0, 400_000])(
  'refuses an invalid file in a project of %i bytes before any task',
  options,
  async (bytes) => {
    const data = randomBytes(bytes).toString('base64');
    await writeFiles(site.folder, {
      'invalid/compose.yaml': 'services:\n  web:\n    init: true\n',
      'invalid/data': data,
    });
    const { code, stderr } = await site.attempt('launch ./invalid invalid --disk 2');
    expect([code, stderr]).toEqual([255, expect.stringContaining("'web' has neither 'image' nor 'build'")]);
    const tasks = await (await site.node.admin()).get(`${site.node.path}/tasks`, { source: 'all' });
    expect(JSON.stringify(tasks)).not.toContain('launch');
  },
);

test.for([
  ['missing in a large project', '', 400_000],
  ['empty in a large project', 'PASSWORD=\n', 400_000],
  ['empty after interpolation', 'PASSWORD=$UNSET\n', 0],
] as const)('leaves no guest behind if a required variable is %s', options, async ([, env, bytes]) => {
  await writeFiles(site.folder, {
    'bad/compose.yaml': web(`environment: ["A=\${PASSWORD:?choose one}"]`),
    'bad/.env': env,
    'bad/data': randomBytes(bytes).toString('base64'),
  });
  const { code, stderr } = await site.attempt('launch ./bad bad --disk 2');
  expect(stderr).toMatch(/requires a value for PASSWORD/);
  expect([code, await site.ryokan('list')]).toEqual([255, '']);
});

test(
  'warns before the start, and keeps the output of a failing service out of the task log',
  options,
  async () => {
    const lines = `ports: ["8006:80"]\n    volumes: [./a.conf:/a.conf]\n    command: sh -c 'echo $$((6*7))-$UNSET; exit 1'`;
    await writeFiles(site.folder, { 'site/compose.yaml': web(lines), 'site/data/file': 'old' });
    const { stderr } = await site.attempt('launch ./site site --disk 2');
    const [log = '', lastLines] = stderr.split('Its last lines:');
    expect((await site.attempt('launch ./site site --disk 2')).stderr).toMatch(
      /already a stack.*ryokan apply/,
    );
    expect(log).toMatch(
      /empty: UNSET.*place: \.\/a\.conf.*instead: 8006\/tcp.*starting the services.*exit code 1/s,
    );
    expect([log.includes('42-'), lastLines?.includes('42-')]).toEqual([false, true]);
  },
);

test(
  "pulls with the node's login without revealing it, and keeps the data in the project",
  options,
  async () => {
    const login = { username: 'robot', password: 'node-only-password' };
    const secured = await startDockerRegistry({ enter: site.node.namespace.prefix, login });
    onTestFinished(() => secured.stop());
    const image = await secured.push(await nginxImage(), 'team/web:1');
    await site.ryokan(`registry set ${secured.host} --username robot --password ${login.password}`);
    await site.ryokan('exec site -- sh -c', 'echo new >/srv/stack/data/file');
    await writeFiles(site.folder, { 'site/compose.yaml': web('ports: ["8006:80"]', image) });
    expect(await site.ryokan('apply site ./site --preview')).toMatch(
      /^changed: compose.yaml\n@@.*^\+ +image: 127/ms,
    );
    expect(await site.ryokan('apply site ./site --snapshot 0')).toMatch(/^web +running .*:2200 -> 80/m);
    const search = `cat /srv/stack/data/file; grep -rl -e node-only -e ${btoa('robot:node-only')} /etc /root /srv || :`;
    expect(await site.ryokan('exec site -- sh -c', search)).toBe('new\n');
  },
);

test('refuses a new project name, and reverts the files without a snapshot', options, async () => {
  const before = await site.ryokan('exec site -- cat /srv/stack/compose.yaml');
  await writeFiles(site.folder, {
    'renamed.yaml': `name: other\n${before}`,
    'broken.yaml': web('command: "false"'),
  });
  expect((await site.attempt('apply site renamed.yaml')).stderr).toContain(
    "Keep its name with the line 'name: stack'",
  );
  expect((await site.attempt('apply site broken.yaml --snapshot 0')).stderr).toContain(
    'previous state again',
  );
  expect(await site.ryokan('exec site -- cat /srv/stack/compose.yaml')).toBe(before);
  expect(await site.ryokan('list site')).toMatch(/^web +running .*team\/web:1/m);
});

const job = (name: string, volume: string, command = 'trap exit TERM; sleep 9999 & wait') => `version: '3'
services:
  ${name}:
    image: ${registry.forGuests}/nginx:stable
    restart: always
    ports: ['8090:80']
    command: [sh, -c, 'echo up | tee /named/file /anonymous/file; ${command}']
    volumes: ['${volume}:/named', /anonymous]
  debug: { image: unused, profiles: [debug] }
volumes: { ${volume}: {} }
`;

test('reports a service whose container could not be created', options, async () => {
  await writeFiles(site.folder, { 'job/compose.yaml': job('web', 's'), 'prod.env': 'KEY=secret\nOLD=1\n' });
  const { stderr } = await site.attempt('launch job/compose.yaml job --disk 2 --env-file prod.env');
  expect(stderr).toContain('invalid mount config');
  expect(await site.ryokan('list job')).toMatch(/^web +stopped /m);
  await writeFiles(site.folder, { 'job/compose.yaml': job('web', 'store') });
  const applied = await site.ryokan('apply job job/compose.yaml --snapshot 0 --env-file prod.env --wait 15');
  expect(applied).toMatch(/^web +running /m);
});

test('prints only the output of a service, and names the services after a typo', options, async () => {
  const clean = { code: 0, stderr: '' };
  expect(await site.attempt('exec job --service web -- cat /named/file')).toMatchObject({
    ...clean,
    stdout: 'up\n',
  });
  expect(await site.attempt('logs job')).toMatchObject({
    ...clean,
    stdout: 'web-1  | /docker-entrypoint.sh: starting sh\nweb-1  | up\n',
  });
  expect((await site.attempt('logs job wbe')).code).toBe(1);
  expect((await site.attempt('exec job --service wbe -- true')).stderr).toContain('Running services: web');
  expect((await site.attempt('restart job --service debug')).stderr).toContain('can be restarted: web');
});

test('warns of volumes and variables that a change leaves behind', options, async () => {
  expect(await site.ryokan('apply job job/compose.yaml --preview')).not.toContain('volume');
  await writeFiles(site.folder, { 'next/compose.yaml': job('app', 'other'), 'next/.env': 'KEY=example\n' });
  const preview = await site.ryokan('apply job next/compose.yaml --preview');
  expect(preview).toMatch(/data in \/named .*name: stack_store'/);
  expect(preview).toMatch(/data in \/anonymous .*name: [\da-f]{64}'/);
  expect(preview).toContain('variables of the stack: KEY, OLD.');
  expect(preview).not.toContain('secret');
});

test(
  'shows only the changed line of a file with CRLF, and warns of a link that leads outside',
  options,
  async () => {
    const compose = job('web', 'store').replace('/anonymous]', '/anonymous, ./linked/sub:/sub]');
    await writeFiles(site.folder, {
      'windows/compose.yaml': compose.replaceAll('\n', '\r\n'),
      'elsewhere/sub/file': '',
    });
    await symlink('../elsewhere', join(site.folder, 'windows/linked'));
    const preview = await site.ryokan('apply job ./windows --preview');
    expect(preview.match(/^[+-]/gm)).toEqual(['-', '+']);
    expect(preview).toMatch(/symbolic links .*: \.\/linked\. /);
  },
);

test('ends the command in a service when exec is interrupted', options, async () => {
  const processes = () => site.ryokan('exec job -- docker top stack-web-1');
  const interruption = new AbortController();
  const command = site.runUntil(interruption.signal, 'exec job --service web -- sleep 778');
  await expect.poll(processes, { timeout: 60_000 }).toContain('sleep 778');
  interruption.abort();
  await command;
  await expect.poll(processes, { timeout: 30_000 }).not.toContain('sleep 778');
});

test.for([
  { change: 'renames the service', service: 'app', mount: '/anonymous]' },
  { change: 'replaces the mount', service: 'web', mount: 'store:/anonymous]' },
])(
  'keeps an anonymous volume if a change that $change goes back without a snapshot',
  options,
  async ({ service, mount }) => {
    await site.ryokan('exec job --service web -- sh -c', `echo ${service} >/anonymous/row`);
    await writeFiles(site.folder, {
      'failing.yaml': job(service, 'store', 'exit 2').replace('/anonymous]', mount).replace('always', "'no'"),
    });
    expect((await site.attempt('apply job failing.yaml --snapshot 0')).stderr).toContain(
      'previous state again',
    );
    expect(await site.ryokan('exec job --service web -- cat /anonymous/row')).toBe(`${service}\n`);
    expect((await site.attempt('apply job job/compose.yaml --snapshot 0')).stderr).toContain(
      'already has these files',
    );
  },
);

test('names the guest or program that has a published port', options, async () => {
  const [taken] = /(?<=:)\d+$/.exec(registry.host) ?? [];
  await writeFiles(site.folder, { 'ports.yaml': web(`ports: ["2200:80", "${taken}:81", "22:22"]`) });
  const preview = await site.ryokan('apply job ports.yaml --preview');
  expect(preview).toMatch(/already lead to CT 100 \(site\), .*: 2200\/tcp/);
  expect(preview).toMatch(new RegExp(`program 'docker-registry' on the node .*: ${taken}/tcp`));
  expect(preview).toMatch(/node needs these ports .*: 22\/tcp/);
});

test(
  'gives each replica its anonymous volume again if a rename goes back without a snapshot',
  options,
  async () => {
    const replicas = (name: string, command?: string) =>
      job(name, 'store', command).replace("ports: ['8090:80']", 'scale: 2').replace('always', "'no'");
    const inEach = (script: string) =>
      site.ryokan('exec job -- sh -ec', `for n in 1 2; do docker exec stack-web-$n sh -c "${script}"; done`);
    await writeFiles(site.folder, { 'two.yaml': replicas('web'), 'failing.yaml': replicas('app', 'exit 2') });
    await site.ryokan('apply job two.yaml --snapshot 0');
    await inEach('echo $n >/anonymous/row');
    expect((await site.attempt('apply job failing.yaml --snapshot 0')).stderr).toContain(
      'previous state again',
    );
    expect(await inEach('cat /anonymous/row')).toBe('1\n2\n');
    await site.ryokan('apply job job/compose.yaml --snapshot 0');
  },
);

test("gives Docker the node's proxy, unless its URL has a password", options, async () => {
  const admin = await site.node.admin();
  const setOptions = (params: Record<string, string>) => admin.call('PUT', '/cluster/options', params);
  onTestFinished(async () => void (await setOptions({ delete: 'http_proxy' })));
  const proxyInGuest = async (url: string) => {
    await setOptions({ http_proxy: url });
    expect((await site.attempt('apply job --forward')).stderr).toMatch(/restarting Docker.*\(proxies\)/);
    return (await site.ryokan('exec job -- docker info -f {{.HTTPSProxy}}')).trim();
  };
  // Nothing is pulled, so the address only has to be one of this test.
  const proxy = `http://${registry.forGuests}`;
  const before = await serviceStarts();
  expect(await proxyInGuest(proxy)).toContain(proxy);
  expect(await proxyInGuest(proxy.replace('//', '//robot:secret@'))).toBe('');
  expect(await serviceStarts()).toBe(before);
});

test('adds and removes an insecure registry without restarting Docker', options, async () => {
  const dockerPid = () => site.ryokan('exec job -- pidof dockerd');
  const before = await dockerPid();
  const registriesAfter = async (command: string) => {
    await site.ryokan(command);
    await site.ryokan('apply job --forward');
    return site.ryokan('exec job -- docker info');
  };
  expect(await registriesAfter('registry set localhost:5999 --insecure')).toContain('localhost:5999');
  onTestFinished(async () => void (await site.ryokan(`registry set ${registry.forGuests} --insecure`)));
  await site.ryokan(`registry remove ${registry.forGuests}`);
  expect(await registriesAfter('registry remove localhost:5999')).not.toContain('localhost:5999');
  expect(await dockerPid()).toBe(before);
});

test('says to try again during a backup', options, async () => {
  await site.ryokan('pct set 101 --lock backup');
  onTestFinished(async () => void (await site.ryokan('pct unlock 101')));
  expect((await site.attempt('apply job')).stderr).toContain('Try again when the backup has ended');
});

test('goes back from a service that exits every 12 seconds', options, async () => {
  await writeFiles(site.folder, { 'job/compose.yaml': job('web', 'store', 'sleep 12; exit 1') });
  const { stderr } = await site.attempt('apply job job/compose.yaml --snapshot 0');
  expect(stderr).toContain("previous state again: the service 'web' keeps exiting");
});

test('forwards the earlier port again after a rollback', options, async () => {
  await site.ryokan('pct snapshot 101 earlier');
  await writeFiles(site.folder, { 'job/compose.yaml': job('web', 'store').replace('8090', '8091') });
  await site.ryokan('apply job job/compose.yaml --snapshot 0');
  expect(await site.ryokan('port-forward list')).not.toContain('8090');
  await site.ryokan('pct rollback 101 earlier');
  expect(await site.ryokan('port-forward list')).toContain('8090');
});

test('gives each member of a class a copy, and lets her launch another stack', options, async () => {
  await site.ryokan('stop site');
  await site.ryokan('image save site course');
  const password = 'her own password';
  await site.ryokan('pveum group add students');
  await site.ryokan('pveum user add ann@pve --groups students --password', password);
  await site.ryokan('class create web --group students --image course --bridge vmbr0 --allow-create');
  const ann = await logIn(site.node.url, 'ann@pve', password);
  onTestFinished(() => ann.close());
  const [copy] = (
    await ann.get<{ vmid: number; template: number }[]>('/cluster/resources', { type: 'vm' })
  ).filter(({ template }) => !template);
  const servicesOf = (vmid?: number) => ann.get(`${site.node.path}/stacks/${vmid}`);
  const running = { services: [{ name: 'web', state: 'running' }] };
  await ann.run('POST', `${site.node.path}/lxc/${copy?.vmid}/status/start`);
  await expect
    .poll(() => servicesOf(copy?.vmid), { timeout: 180_000, interval: 2000 })
    .toMatchObject(running);
  await expect(servicesOf(100)).rejects.toThrow(/403|Permission/);

  const launch = { image: 'debian-13-docker', name: 'own', disk: 2, compose: web('ports: ["8080:80"]') };
  const upid = await ann.call<string>('POST', `${site.node.path}/launch`, launch);
  expect(JSON.stringify(await ann.waitForTask(upid, 400))).toContain('WARNINGS: 1');
  const [own] = await ann.get<{ vmid: number }[]>(`${site.node.path}/launch/${encodeURIComponent(upid)}`);
  expect(await servicesOf(own?.vmid)).toMatchObject(running);
  expect(await site.ryokan('port-forward list')).not.toContain('8080');
});

test(
  'never calls a launched service healthy that exits every 12 seconds, and lets apply repair it',
  options,
  async () => {
    await writeFiles(site.folder, {
      'loop.yaml': job('web', 'store', 'sleep 12; exit 1'),
      'fixed.yaml': job('web', 'store'),
    });
    const { code, stderr } = await site.attempt('launch loop.yaml loop --disk 2 --forward 0');
    expect([code, stderr]).toEqual([0, expect.stringMatching(/only been seen running for 2 s: web\./)]);
    const admin = await site.node.admin();
    const verdicts = new Set<string | undefined>();
    const verdict = async () => {
      const guests = await admin.get<{ name: string; service?: string }[]>('/cluster/resources', {
        type: 'vm',
      });
      const service = guests.find(({ name }) => name === 'loop')?.service;
      verdicts.add(service);
      return service;
    };
    const patiently = { timeout: 180_000, interval: 500 };
    await expect.poll(verdict, patiently).toBe('unhealthy');
    expect(verdicts).not.toContain('healthy');
    expect(await site.ryokan('list loop')).toMatch(/^web +restarting/m);
    expect(await site.ryokan('exec loop -- cat /run/stack-starts')).toMatch(/^[\da-f]{64} 3 \d{4}-/m);
    expect((await site.attempt('apply loop fixed.yaml')).stderr).toMatch(
      /To go back, run 'ryokan rollback \d+ before-/,
    );
    await expect.poll(verdict, patiently).toBe('healthy');
  },
);

test(
  'keeps the values that Compose quotes out of the task log, and shows them to the user',
  options,
  async () => {
    await writeFiles(site.folder, { 'quoted.yaml': web('mem_limit: inline-secret') });
    const { stderr } = await site.attempt('launch quoted.yaml quoted --disk 2');
    const [log, lastLines] = stderr.split('Its last lines:');
    expect(log).toContain('Compose cannot read the project');
    expect(log).not.toContain('secret');
    expect(lastLines).toContain('inline-secret');
    await writeFiles(site.folder, { 'quoted.yaml': web('mem_limit: 64m') });
    expect(await site.ryokan('apply quoted quoted.yaml')).toMatch(/^web +running /m);
  },
);
