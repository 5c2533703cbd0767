/** Mock routes for the logs, the system report, the timeline, undo and the trash. */
import { ok, type Route } from './mock-reply.ts';

const messages = [
  ['systemd', 6, 'Started ryokan.service - Ryokan virtualization node.'],
  ['ryokan', 6, "members of cluster 'lab': pve1, pve2, pve3 (votes: pve1, pve2, pve3)"],
  ['ryokan', 4, 'a node does not answer: silent (node=pve3)'],
  ['kernel', 6, 'vmbr0: port 2(tap100i0) entered forwarding state'],
  ['smartd', 3, 'Device: /dev/sdb [SAT], 8 Currently unreadable (pending) sectors'],
] as const;

const timeline = [
  {
    kind: 'ha',
    severity: 'warning',
    node: 'pve1',
    text: "recover service 'vm:100' from fenced node 'pve3' to node 'pve1'",
  },
  { kind: 'cluster', severity: 'warning', node: 'pve1', text: 'a node does not answer: pve3, silent' },
  {
    kind: 'config',
    severity: 'info',
    user: 'admin@pve',
    text: 'VM 100 was changed',
    changes: ['-memory: 2048', '+memory: 512'],
    undo: 'k3vq7d2mxa',
  },
];

export const logRoutes: readonly Route[] = [
  [
    'GET /nodes/[^/]+/journal',
    (_data, _match, { startcursor, endcursor, search = '' }) => {
      const entries = Array.from({ length: startcursor || endcursor ? 0 : 100 }, (_, round) =>
        messages.map(([id, p, msg]) => ({
          t: (Date.now() - (100 - round) * 60_000) * 1000,
          id,
          pid: 812,
          p,
          msg,
        })),
      ).flat();
      const units = { ty: 'units', names: ['corosync.service', 'ryokan.service', 'ssh.service'] };
      const cursor = { ty: 'cursor', c: 'o=1' };
      return ok([cursor, units, ...entries.filter(({ msg }) => msg.includes(search)), cursor]);
    },
  ],
  [
    'GET /nodes/[^/]+/access-log',
    () => {
      const request = { time: Math.floor(Date.now() / 1000), client: '192.0.2.7', 'auth-id': 'admin@pve' };
      return ok({
        complete: 1,
        entries: [{ ...request, method: 'GET', uri: '/api2/json/version', status: 200 }],
      });
    },
  ],
  ['GET /nodes/[^/]+/report', () => ok('\n==== general system info ====\n\n# uname -a\nLinux pve1\n')],
  [
    'GET /cluster/timeline',
    () => {
      const entries = timeline.map((entry, age) => ({
        ...entry,
        id: String(age),
        time: Date.now() - age * 90_000,
      }));
      return ok({ entries, missing: ['pve3'] });
    },
  ],
];

const secondsAgo = (seconds: number) => Math.floor(Date.now() / 1000) - seconds;
const keptSeconds = 3 * 86_400;

const trash = [
  {
    id: '1f0c9a42',
    kind: 'guest',
    vmid: 140,
    type: 'lxc',
    name: 'wiki',
    text: 'Removed CT 140 (wiki)',
    age: 600,
  },
  {
    id: '7b3d5e10',
    kind: 'rollback',
    vmid: 100,
    type: 'qemu',
    name: 'web-1',
    text: 'VM 100 (web-1) before a rollback',
    age: 90_000,
  },
];

export const trashRoutes: readonly Route[] = [
  [
    'GET /cluster/trash',
    () =>
      ok(
        trash.map(({ age, ...entry }) => ({
          ...entry,
          node: 'pve1',
          user: 'admin@pve',
          time: secondsAgo(age),
          expires: secondsAgo(age) + keptSeconds,
          size: 3 * 2 ** 30,
          volumes: [`local:${entry.vmid}/vm-${entry.vmid}-disk-0.raw`],
          'restore-vmid': entry.vmid,
        })),
      ),
  ],
  [
    'GET /cluster/undo',
    (_data, _match, { id }) => {
      const changes = ['-memory: 2048', '+memory: 512'];
      const action = { id, node: 'pve1', time: secondsAgo(180), text: 'change of VM 100 (web-1)', changes };
      return ok(id === 'k3vq7d2mxa' ? [action] : []);
    },
  ],
  ['GET /nodes/[^/]+/storage/[^/]+/set-aside', () => ok([])],
  ['POST /nodes/[^/]+/undo', () => ok({})],
];
