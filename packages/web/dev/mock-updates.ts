/** Mock server routes for repositories, and for the updates of nodes, clusters and guests. */
import { ok, type Route } from './mock-reply.ts';

const hoursAgo = (hours: number): number => Math.floor(Date.now() / 1000) - hours * 3600;

const updates = [
  ['libssl3t64', 'Secure Sockets Layer toolkit - shared libraries', '3.5.1-1', '3.5.1-1+deb13u1', 1],
  ['linux-image-amd64', 'Linux for 64-bit PCs (meta-package)', '6.12.43-1', '6.12.48-1', 1],
  ['tzdata', 'time zone and daylight-saving time data', '2025b-4', '2025b-4+deb13u1', 0],
].map(([Package, Title, OldVersion, Version, Security]) => {
  return { Package, Title, OldVersion, Version, Security, Origin: 'Debian', Arch: 'amd64' };
});

const kernels = ['running', 'fallback', undefined, undefined].map((keep, age) => {
  const release = `6.12.${43 - age}+deb13-amd64`;
  return { release, packages: [`linux-image-${release}`], size: 160e6, keep };
});

const repository = (suite: string, Enabled: number) => ({
  Types: ['deb'],
  URIs: ['http://deb.debian.org/debian'],
  Suites: [suite],
  Components: ['main', 'contrib'],
  FileType: 'sources',
  Enabled,
});

const path = '/etc/apt/sources.list.d/debian.sources';
const guests = [
  { vmid: 100, type: 'qemu', action: 'migrate', target: 'pve2' },
  { vmid: 200, type: 'lxc', action: 'restart', target: 'pve2' },
];
const planned = {
  skip: 0,
  updates: 3,
  security: 2,
  removals: [],
  'reboot-required': 0,
  guests,
  blockers: [],
};

export const updateRoutes: readonly Route[] = [
  ['GET /nodes/[^/]+/apt/update', () => ok(updates)],
  ['GET /nodes/[^/]+/apt/last-check', () => ok({})],
  [
    'GET /nodes/[^/]+/apt/status',
    () =>
      ok({
        updates: 3,
        security: 2,
        removals: [],
        held: [],
        broken: [],
        digest: 'a1',
        installing: 0,
        'reboot-required': 1,
        'reboot-packages': ['dbus'],
        'last-refresh': hoursAgo(7),
      }),
  ],
  [
    'GET /nodes/[^/]+/apt/(?:changelog|termlog)',
    () => ok('tzdata (2025b-4+deb13u1) trixie; urgency=medium\n'),
  ],
  ['GET /nodes/[^/]+/apt/cleanup', () => ok({ kernels, downloads: 734e6, 'boot-free': 212e6, digest: 'c1' })],
  ['GET /nodes/[^/]+/apt/readiness', () => ok({ 'boot-id': 'a1', interfaces: [] })],
  ['GET /nodes/[^/]+/quorum-impact', () => ok({})],
  ['GET /nodes/[^/]+/apt/transaction-changelogs', () => ok([])],
  [
    'GET /nodes/[^/]+/apt/history',
    () =>
      ok([
        {
          'start-time': hoursAgo(50),
          'start-index': 0,
          'end-time': hoursAgo(50) + 20,
          comment: 'Ryokan: admin@pve',
          packages: [
            { action: 'upgrade', package: 'dbus', 'old-version': '1.16.2-1', 'new-version': '1.16.2-2' },
          ],
        },
      ]),
  ],
  [
    'GET /nodes/[^/]+/apt/repositories',
    () =>
      ok({
        digest: 'b2',
        files: [{ path, repositories: [repository('trixie', 1), repository('trixie-backports', 0)] }],
        errors: [],
        infos: [],
        'standard-repos': [
          { handle: 'debian', name: 'Debian', status: 1 },
          { handle: 'debian-security', name: 'Debian Security' },
        ],
      }),
  ],
  [
    'GET /cluster/update',
    () =>
      ok({
        state: 'done',
        coordinator: 'pve1',
        user: 'admin@pve',
        starttime: hoursAgo(50),
        nodes: ['pve2', 'pve1'].map((node) => ({ node, step: 'done', rebooted: 1, maintenance: 0, guests })),
      }),
  ],
  [
    'GET /cluster/update/plan',
    () =>
      ok({
        digest: 'c3',
        nodes: [
          { ...planned, node: 'pve2', skip: 1, guests: [] },
          { ...planned, node: 'pve1', blockers: ['Guest 105 cannot migrate: it uses hostpci0 of this node'] },
        ],
      }),
  ],
];

function guestRows() {
  const system = { node: 'pve1', type: 'qemu', kind: 'system', permitted: 1, checked: hoursAgo(3) };
  const counts = { updates: 0, security: 0, held: 0, reboot: 0, packages: [] };
  return [
    {
      ...system,
      ...counts,
      vmid: 100,
      name: 'web-1',
      state: 'pending',
      updates: 2,
      security: 1,
      packages: ['openssl', 'tzdata'],
    },
    { ...system, ...counts, vmid: 101, name: 'web-2', state: 'pending', reboot: 1 },
    {
      ...system,
      ...counts,
      vmid: 102,
      name: 'db-1',
      state: 'failed',
      updated: hoursAgo(2),
      failure: 'these services ran before the update, but no longer do: postgresql.service',
      snapshot: 'before-update-20270101030000',
    },
    {
      ...system,
      vmid: 103,
      name: 'build',
      state: 'unknown',
      reason: 'the guest is not running. Start it first',
    },
    { ...system, vmid: 200, type: 'lxc', kind: 'application', name: 'proxy', state: 'current', images: [] },
  ];
}

function updateJobs() {
  const runs = [
    { id: 'weekly', time: hoursAgo(3), status: 'ok', nodes: [{ node: 'pve1', status: 'ok', guests: 2 }] },
  ];
  const options = {
    all: 0,
    vmid: '101,100',
    enabled: 1,
    reboot: 1,
    'check-only': 0,
    editable: 1,
    digest: 'abc',
  };
  return [{ ...options, id: 'weekly', schedule: 'sun 04:00', 'next-run': hoursAgo(-48), runs }];
}

export const guestUpdateRoutes: readonly Route[] = [
  ['GET /cluster/guest-updates', () => ok(guestRows())],
  ['POST /cluster/guest-updates', (data) => ok(data.startTask('pve1', 'guestupdates', '', 2000))],
  ['POST /cluster/guest-updates/check', (data) => ok(data.startTask('pve1', 'guestupdatecheck', '', 2000))],
  ['GET /nodes/[^/]+/guest-updates/\\d+/log', () => ok({ text: 'Setting up openssl ...\n' })],
  ['POST /nodes/[^/]+/guest-updates/\\d+/accept', () => ok()],
  ['GET /cluster/jobs/update', () => ok(updateJobs())],
  ['(?:POST /cluster/jobs/update|(?:PUT|DELETE) /cluster/jobs/update/[^/]+)', () => ok()],
  [
    'POST /cluster/jobs/update/([^/]+)/run',
    (data, match) => ok(data.startTask('pve1', 'updatejob', match[1] ?? '', 2000)),
  ],
];
