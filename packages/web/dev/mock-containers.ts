/** Mock server routes for creating containers, including the template catalog and registry tags, and for stacks. */
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import type { MockData } from './mock-data.ts';
import { fail, ok, type Params, type Route, resourceOf } from './mock-reply.ts';

const template = (name: string, version: string, section: string, headline: string) => ({
  template: `${name}_${version}_amd64.tar.zst`,
  package: name,
  version,
  section,
  headline,
  type: 'lxc',
  os: name.replace(/-standard$/, ''),
  architecture: 'amd64',
  description: `${headline}.\nMade up for looking at the page.`,
  maintainer: 'nobody@example.com',
  location: `${section}/${name}_${version}_amd64.tar.zst`,
  source: 'https://templates.example.com',
  infopage: 'https://templates.example.com/about',
  sha512sum: '0',
});

const stackPath = '/nodes/([^/]+)/stacks/(\\d+)';
const rejection = 'Compose rejects the file: no service is defined';
const stackOf = (data: MockData, vmid = '') => data.guests.get(Number(vmid))?.stack;

/** Guest 100 becomes the stack. Compose rejects a file without services, and a service fails if the file says 'broken'. */
function deploy(data: MockData, node: string, type: 'launch' | 'stackapply', params: Params): string {
  const guest = data.guests.get(100);
  const { compose = guest?.stack?.compose ?? '', 'compose-env': env = guest?.stack?.env ?? '' } = params;
  const id = type === 'launch' ? '' : '100';
  if (!guest || !compose.includes('services:'))
    return data.startTask(node, type, id, 100, undefined, rejection);
  const failure = compose.includes('broken') ? 'web-1  | Error: DB_PASSWORD is not set\n' : '';
  const done = () => {
    guest.stack = { ...(failure && guest.stack ? guest.stack : { compose, env }), failure };
    data.emit('resource', resourceOf(guest));
  };
  return data.startTask(node, type, id, 300, done, failure ? "service 'web' exited with code 1" : 'OK');
}

function changesOf(path: string, before = '', after = before) {
  const [old, next] = [before.split('\n'), after.split('\n')];
  const removed = old.filter((line) => !next.includes(line)).map((line) => `-${line}`);
  const kept = next.map((line) => `${old.includes(line) ? ' ' : '+'}${line}`);
  return before === after ? [] : [{ path, diff: ['@@ -1 +1 @@', ...removed, ...kept].join('\n') }];
}

const services = [
  ['web', 'nginx:stable', 'healthy', { port: 8080, target: 80, proto: 'tcp', address: '192.0.2.100:8080' }],
  ['db', 'docker.io/library/postgres:17', 'running', { port: 5432, target: 5432, proto: 'tcp' }],
  ['migrate', 'ghcr.io/example/wiki:2.4', 'completed'],
] as const;

const stackRoutes: readonly Route[] = [
  [
    `GET ${stackPath}`,
    () =>
      ok({
        services: services.map(([name, image, state, ...ports]) => ({
          name,
          container: `stack-${name}-1`,
          image,
          state,
          ports,
        })),
      }),
  ],
  [
    `GET ${stackPath}/files`,
    (data, [, , vmid]) => {
      const { compose = '', env = '' } = stackOf(data, vmid) ?? {};
      return ok({ compose, 'compose-env': env, digest: `${compose.length}-${env.length}` });
    },
  ],
  [
    `GET ${stackPath}/logs`,
    (data, [, , vmid], { failed, service }) =>
      ok({
        text: failed ? (stackOf(data, vmid)?.failure ?? '') : `${service} is ready for <b>connections</b>\n`,
      }),
  ],
  [
    `POST ${stackPath}/restart`,
    (data, [, node = '', vmid = '']) => ok(data.startTask(node, 'stackrestart', vmid, 100)),
  ],
  [
    `POST ${stackPath}/preview`,
    (data, [, , vmid], params) =>
      params.compose?.includes('services:')
        ? ok({
            changes: [
              ...changesOf('compose.yaml', stackOf(data, vmid)?.compose, params.compose),
              ...changesOf('.env', stackOf(data, vmid)?.env, params['compose-env']),
            ],
            warnings: [{ message: 'These variables are not set: TZ' }],
          })
        : fail(400, 'Parameter verification failed.', { compose: rejection }),
  ],
  [`POST ${stackPath}/apply`, (data, [, node = ''], params) => ok(deploy(data, node, 'stackapply', params))],
];

export const containerRoutes: readonly Route[] = [
  ...stackRoutes,
  [
    'GET /cluster/quotas',
    () =>
      ok([
        {
          poolid: 'web',
          limits: { guests: 5, disk: 200 },
          used: { guests: 2, disk: 64 },
          left: { guests: 3, disk: 136 },
        },
      ]),
  ],
  [
    'GET /cluster/classes',
    () =>
      ok([{ poolid: 'linux101', node: 'pve1', image: ['debian-13'], limits: {}, members: 2, incomplete: 0 }]),
  ],
  [
    'GET /cluster/classes/members',
    () =>
      ok(
        [101, 102].map((vmid, index) => ({
          member: `s${index + 1}`,
          userid: `s${index + 1}@pve`,
          name: `Student ${index + 1}`,
          state: 'ready',
          guests: [{ vmid, image: 'debian-13', port: 2200 + index }],
        })),
      ),
  ],
  ['GET /pools', () => ok([{ poolid: 'web', comment: 'Shop and its database' }])],
  [
    'POST /nodes/([^/]+)/lxc',
    (data, [, node], { vmid = '' }) => ok(data.startTask(node as string, 'vzcreate', vmid, 4000)),
  ],
  [
    'GET /nodes/([^/]+)/aplinfo',
    () =>
      ok([
        template('alpine-3.22-default', '20250617', 'system', 'Alpine Linux 3.22'),
        template('debian-13-standard', '13.1-2', 'system', 'Debian 13 Trixie (standard)'),
        template('debian-12-standard', '12.12-1', 'system', 'Debian 12 Bookworm (standard)'),
        template('fedora-42-default', '20250428', 'system', 'Fedora 42'),
        template('mail-gateway-9', '9.0-1', 'mail', 'A gateway for mail'),
      ]),
  ],
  [
    'POST /nodes/([^/]+)/aplinfo',
    (data, [, node], { storage = '' }) => ok(data.startTask(node as string, 'download', storage, 6000)),
  ],
  [
    'GET /nodes/([^/]+)/launch',
    () =>
      ok({
        images: [
          { image: 'debian-13', type: 'qemu', kind: 'cloud', description: 'Debian 13', cached: 0, signed: 0 },
          { image: 'debian-13', type: 'lxc', kind: 'container', description: 'debian-13', cached: 1 },
          { image: stackImage, type: 'lxc', kind: 'container', description: stackImage, cached: 0 },
        ],
        applications: [{ image: 'docker.io/library/nginx:stable', description: 'nginx' }],
        storages: { qemu: ['local'], lxc: ['local'] },
        bridges: ['vmbr0'],
        'may-change-network': 1,
        pools: ['', 'web'],
        problems: [],
      }),
  ],
  [
    'POST /nodes/([^/]+)/launch',
    (data, [, node = ''], params) =>
      ok(params.compose ? deploy(data, node, 'launch', params) : data.startTask(node, 'launch', '', 1000)),
  ],
  [
    'GET /nodes/([^/]+)/launch/([^/]+)',
    (data, [, , upid]) =>
      ok(
        data.tasks.some((task) => task.upid === upid && task.status === rejection)
          ? []
          : [
              {
                vmid: 100,
                type: 'qemu',
                name: 'web',
                state: 'ready',
                nat: 0,
                ...(stackOf(data, '100') ? { stack: 1 } : {}),
                connection: { state: 'ready', command: 'ssh debian@192.0.2.10' },
              },
            ],
      ),
  ],
  [
    'GET /cluster/registries',
    () => ok([{ registry: 'ghcr.io', username: 'builder', shared: 1, insecure: 0 }]),
  ],
  ['GET /nodes/([^/]+)/query-oci-repo-tags', () => ok(['latest', '1.27', '1.26', '1.25-alpine'])],
  [
    'POST /nodes/([^/]+)/storage/([^/]+)/oci-registry-pull',
    (data, [, node, storage]) => ok(data.startTask(node as string, 'ocipull', storage as string, 6000)),
  ],
];
