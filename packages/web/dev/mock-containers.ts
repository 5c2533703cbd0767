/** Mock server routes for creating containers, including the template catalog and registry tags. */
import { ok, type Route } from './mock-reply.ts';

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

export const containerRoutes: readonly Route[] = [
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
        ],
        applications: [{ image: 'docker.io/library/nginx:stable', description: 'nginx' }],
        storages: { qemu: ['local'], lxc: ['local'] },
        bridges: ['vmbr0'],
        'may-change-network': 1,
        pools: ['', 'web'],
        problems: [],
      }),
  ],
  ['POST /nodes/([^/]+)/launch', (data, [, node]) => ok(data.startTask(node as string, 'launch', '', 1000))],
  [
    'GET /nodes/([^/]+)/launch/([^/]+)',
    () =>
      ok([
        {
          vmid: 100,
          type: 'qemu',
          name: 'web',
          state: 'ready',
          nat: 0,
          connection: { state: 'ready', command: 'ssh debian@192.0.2.10' },
        },
      ]),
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
