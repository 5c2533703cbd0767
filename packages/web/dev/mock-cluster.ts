/** Mock server routes for a three-node cluster whose last node is offline. */
import { optionResult } from '@ryokan/api/methods/cluster/cluster-option-results.ts';
import { haServices } from './mock-ha.ts';
import { ok, type Route } from './mock-reply.ts';

const addressOf = (index: number) => `192.0.2.${index + 1}`;
const fingerprint = Array.from({ length: 32 }, (_, i) => (i * 7 + 16).toString(16).toUpperCase()).join(':');

const records = [
  ['PUT', '/nodes/pve1/qemu/100/config', 'root@pam', 'ok', { cores: '4' }],
  ['POST', '/nodes/pve1/qemu/103/status/start', 'hanako@pve', 'failed', {}, 'not enough memory'],
  ['DELETE', '/nodes/pve2/lxc/204', 'hanako@pve', 'refused', {}, 'Permission check failed'],
  ['POST', '/access/ticket', 'admin@pve', 'ok', {}],
] as const;

const storedOptions = new WeakMap<object, Record<string, string>>();

function optionsOf(server: object): Record<string, string> {
  const options = storedOptions.get(server) ?? { keyboard: 'ja', migration: 'secure,network=10.0.2.0/24' };
  storedOptions.set(server, options);
  return options;
}

export const clusterRoutes: readonly Route[] = [
  [
    'GET /cluster/audit',
    () =>
      ok(
        records.map(([method, path, user, result, params, reason], index) => ({
          seq: records.length - index,
          time: Date.now() - index * 500_000,
          node: 'pve1',
          method,
          path,
          route: path.replace(/pve\d/, '{node}').replace(/\d{3}/, '{vmid}'),
          ...(path.endsWith('/start') ? { 'task-type': 'qmstart' } : {}),
          user,
          result,
          params,
          from: '192.0.2.7',
          ...(reason ? { reason } : {}),
        })),
      ),
  ],
  [
    'GET /cluster/options',
    (data) => {
      const results = Object.entries(optionsOf(data)).map(([key, text]) => [
        key,
        optionResult(key, String(text)),
      ]);
      return ok({ ...Object.fromEntries(results), digest: '0'.repeat(40) });
    },
  ],
  [
    'PUT /cluster/options',
    (data, _match, { delete: removed = '', digest: _digest, ...changed }) => {
      const options = Object.assign(optionsOf(data), changed);
      for (const key of removed.split(',')) delete options[key];
      return ok();
    },
  ],
  [
    'POST /nodes/([^/]+)/migrateall',
    (data, [, node]) => ok(data.startTask(node as string, 'migrateall', '', 2000)),
  ],
  ['PUT /nodes/[^/]+/maintenance', () => ok()],
  [
    'GET /cluster/ha/status/current',
    ({ nodes, ...data }) =>
      ok([
        { id: 'quorum', type: 'quorum', node: nodes[0], status: 'OK', quorate: 1 },
        { id: 'master', type: 'master', node: nodes[0], status: `${nodes[0]} (active)` },
        { id: 'fencing', type: 'fencing', node: nodes[0], status: 'armed', 'armed-state': 'armed' },
        ...nodes.map((node, index) => ({
          id: `lrm:${node}`,
          type: 'lrm',
          node,
          state: index === 2 ? 'unknown' : 'online',
          status: `${node} (${index === 2 ? 'old timestamp - dead?' : 'active'})`,
        })),
        ...haServices(data),
      ]),
  ],
  [
    'GET /cluster/status',
    ({ nodes }) =>
      ok([
        { id: 'cluster', type: 'cluster', name: 'lab', version: 3, nodes: nodes.length, quorate: 1 },
        ...nodes.map((name, index) => ({
          id: `node/${name}`,
          type: 'node',
          name,
          ip: addressOf(index),
          nodeid: index + 1,
          local: index === 0 ? 1 : 0,
          online: index === 2 ? 0 : 1,
        })),
      ]),
  ],
  [
    'GET /cluster/config/health',
    ({ nodes }) =>
      ok({
        quorate: 1,
        leader: nodes[0],
        members: nodes.map((name, index) =>
          index === 2
            ? { name, online: 0, failure: 'connection refused' }
            : { name, online: 1, vote: 1, version: '3.5.16', 'round-trip': 0.4, fsync: 8 },
        ),
      }),
  ],
  [
    'GET /cluster/config/nodes',
    ({ nodes }) =>
      ok(
        nodes.map((name, index) => ({
          node: name,
          name,
          nodeid: String(index + 1),
          quorum_votes: '1',
          ring0_addr: addressOf(index),
        })),
      ),
  ],
  [
    'POST /cluster/config/join-token',
    () => ok({ token: 'bW9jay1qb2luLXRva2VuLW9mLTI0LWJ5', hostname: '192.0.2.1:8007', fingerprint }),
  ],
  ['DELETE /cluster/config/nodes/([^/]+)', () => ok()],
];
