/** Mock server routes for snapshots, clones and templates. */
import type { MockData, MockGuest } from './mock-data.ts';
import { fail, type Handler, ok, type Route, resourceOf } from './mock-reply.ts';

interface MockSnapshot {
  readonly name: string;
  description: string;
  parent?: string | undefined;
  readonly snaptime: number;
  readonly vmstate: 0 | 1;
}

interface State {
  snapshots: MockSnapshot[];
  /** Parent snapshot of the current state. */
  parent: string | undefined;
}

const states = new WeakMap<MockGuest, State>();
const day = 86_400;

function stateOf(guest: MockGuest): State {
  let state = states.get(guest);
  if (!state) {
    const now = Math.floor(Date.now() / 1000);
    const createSnapshot = (
      name: string,
      parent: string | undefined,
      age: number,
      description: string,
      vmstate: 0 | 1,
    ) => ({ name, parent, snaptime: now - age, description, vmstate }) satisfies MockSnapshot;
    state =
      guest.vmid === 100
        ? {
            parent: 'before-upgrade',
            snapshots: [
              createSnapshot('fresh', undefined, 90 * day, 'Debian 13, nothing installed yet', 0),
              createSnapshot('web-installed', 'fresh', 60 * day, 'nginx 1.26\n設定は未変更', 0),
              createSnapshot('try-caddy', 'web-installed', 30 * day, 'Trial of another web server', 1),
              createSnapshot('try-caddy-2', 'try-caddy', 29 * day, '', 0),
              createSnapshot(
                'before-upgrade',
                'web-installed',
                3_700,
                'Shop 4.1, before the upgrade to 4.2',
                1,
              ),
            ],
          }
        : { parent: undefined, snapshots: [] };
    states.set(guest, state);
  }
  return state;
}

const guestOf = (data: MockData, match: RegExpExecArray) => data.guests.get(Number(match[2]));
const emitConfigChange = (data: MockData, guest: MockGuest) =>
  data.emit('config', { path: `nodes/${guest.node}/qemu-server/${guest.vmid}.conf` });

/** Returns a handler that starts a guest task and emits a config change event when the task finishes. */
function task(
  type: string,
  ms: number,
  done: (
    guest: MockGuest,
    match: RegExpExecArray,
    params: Readonly<Record<string, string>>,
    data: MockData,
  ) => void,
): Handler {
  return (data, match, params) => {
    const guest = guestOf(data, match);
    if (!guest) return fail(500, 'no such VM');
    return ok(
      data.startTask(guest.node, type, String(guest.vmid), ms, () => {
        done(guest, match, params, data);
        emitConfigChange(data, guest);
      }),
    );
  };
}

const base = '/nodes/([^/]+)/qemu/(\\d+)';

export const snapshotRoutes: readonly Route[] = [
  [
    'GET /cluster/jobs/snapshot',
    () => {
      const time = Math.floor(Date.now() / 3600_000) * 3600;
      const runs = [{ id: 'hourly', time, status: 'ok', nodes: [{ node: 'pve1', status: 'ok', guests: 2 }] }];
      const common = { all: 0, 'repeat-missed': 1, digest: 'abc', retention: 'keep-last=6,keep-daily=3' };
      return ok([
        {
          ...common,
          id: 'hourly',
          enabled: 1,
          schedule: 'hourly',
          vmid: '100,101',
          'next-run': time + 3600,
          runs,
        },
        { ...common, id: 'lab', enabled: 0, schedule: 'mon..fri 7:00', tags: 'test', runs: [] },
      ]);
    },
  ],
  ['(?:POST /cluster/jobs/snapshot|(?:PUT|DELETE) /cluster/jobs/snapshot/[^/]+)', () => ok()],
  [
    'POST /cluster/jobs/snapshot/([^/]+)/run',
    (data, match) => ok([data.startTask('pve1', 'snapshotjob', match[1] ?? '', 2000)]),
  ],
  [
    'GET /cluster/guest-protection',
    (data) =>
      ok(
        [...data.guests.values()].map((guest) => ({
          vmid: guest.vmid,
          protection: 0,
          snapshots: [...stateOf(guest).snapshots].sort((a, b) => b.snaptime - a.snaptime),
          scheduled: Number(guest.vmid < 102),
          limits: [],
          storages: ['local'],
          'local-storages': ['local'],
        })),
      ),
  ],
  ['GET /cluster/jobs/snapshot-limits', () => ok([])],
  [
    `GET ${base}/snapshot`,
    (data, match) => {
      const guest = guestOf(data, match);
      if (!guest) return fail(500, 'no such VM');
      const { snapshots, parent } = stateOf(guest);
      return ok([...snapshots, { name: 'current', description: 'You are here!', parent, running: 1 }]);
    },
  ],
  [
    `POST ${base}/snapshot`,
    task('qmsnapshot', 2_500, (guest, _, params) => {
      const state = stateOf(guest);
      state.snapshots.push({
        name: params.snapname as string,
        description: params.description ?? '',
        parent: state.parent,
        snaptime: Math.floor(Date.now() / 1000),
        vmstate: params.vmstate === '1' ? 1 : 0,
      });
      state.parent = params.snapname;
    }),
  ],
  [
    `DELETE ${base}/snapshot/([^/]+)`,
    task('qmdelsnapshot', 900, (guest, match) => {
      const state = stateOf(guest);
      const deleted = state.snapshots.find((snapshot) => snapshot.name === match[3]);
      state.snapshots = state.snapshots.filter((snapshot) => snapshot !== deleted);
      for (const snapshot of state.snapshots)
        if (snapshot.parent === deleted?.name) snapshot.parent = deleted?.parent;
      if (state.parent === deleted?.name) state.parent = deleted?.parent;
    }),
  ],
  [
    `POST ${base}/snapshot/([^/]+)/rollback`,
    task('qmrollback', 1_500, (guest, match) => {
      stateOf(guest).parent = match[3];
    }),
  ],
  [
    `PUT ${base}/snapshot/([^/]+)/config`,
    (data, match, { description = '' }) => {
      const guest = guestOf(data, match);
      const snapshot = guest && stateOf(guest).snapshots.find((candidate) => candidate.name === match[3]);
      if (!guest || !snapshot) return fail(500, `snapshot '${match[3]}' does not exist`);
      snapshot.description = description;
      emitConfigChange(data, guest);
      return ok();
    },
  ],
  [
    `POST ${base}/clone`,
    task('qmclone', 1_200, (guest, _, params, data) => {
      const vmid = Number(params.newid);
      const name = params.name ?? `Copy-of-VM-${guest.name}`;
      const { template: _template, ...rest } = guest;
      const clone: MockGuest = {
        ...rest,
        vmid,
        name,
        status: 'stopped',
        config: { ...guest.config, name },
        pending: {},
      };
      data.guests.set(vmid, clone);
      data.emit('resource', resourceOf(clone));
    }),
  ],
  [
    `POST ${base}/template`,
    task('qmtemplate', 900, (guest, _, __, data) => {
      Object.assign(guest, { template: 1 });
      data.emit('resource', resourceOf(guest));
    }),
  ],
];
