/** Mock routes for the logs, the system report and the timeline. */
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
