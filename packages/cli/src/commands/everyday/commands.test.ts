import { expect, test } from 'vitest';
import { type ParamValues, parseArguments } from '../../arguments.ts';
import { ApiError } from '../../errors.ts';
import type { System } from '../../system.ts';
import { runTest } from '../../test-support.ts';
import { UnixTransport } from '../../transport.ts';
import { sshCommand } from './ssh.ts';

const guests = [
  { type: 'qemu', vmid: 100, node: 'pve1', name: 'web', status: 'running', uid: 'a' },
  { type: 'lxc', vmid: 101, node: 'pve2', name: 'db', 'display-name': '経理', status: 'stopped' },
  { type: 'qemu', vmid: 102, node: 'pve1', name: 'twin', status: 'stopped' },
  { type: 'lxc', vmid: 103, node: 'pve2', name: 'Twin', status: 'stopped' },
  { type: 'qemu', vmid: 104, node: 'pve1', name: '100', status: 'running' },
];

/** Runs a command against fixed responses, and returns the requests that would change something. */
async function run(line: string, responses: Record<string, unknown> = {}, system: Partial<System> = {}) {
  const changes: string[] = [];
  const stopped = new Set<string>();
  class Cluster extends UnixTransport {
    override async call(verb: string, path: string, params: ParamValues) {
      const vmid = /\/(?:qemu|lxc)\/([^/]+)/.exec(path)?.[1] ?? '0';
      if (/\D/.test(vmid)) throw new ApiError(400, 'Parameter verification failed.');
      if (path.endsWith('/stop')) stopped.add(vmid);
      if (params['dry-run']) return { data: responses[`dry-run ${path}`] };
      const query = new URLSearchParams(Object.entries(params).map(([name, value]) => [name, String(value)]));
      if (verb !== 'GET') changes.push(`${verb} ${path} ${query}`.trim());
      const status = stopped.has(vmid)
        ? 'stopped'
        : guests.find((guest) => String(guest.vmid) === vmid)?.status;
      const key = `${path} ${params.type ?? params.volume ?? ''}`.trim();
      const response = ['/cluster/trash', '/cluster/resources node'].includes(key)
        ? (responses[key] ?? [])
        : responses[key];
      return {
        data:
          (typeof response === 'function' ? response(changes) : response) ??
          (key === '/cluster/resources vm' ? [...guests] : { status }),
      };
    }
  }
  return { ...(await runTest(line.split(' '), { connect: () => new Cluster(''), ...system })), changes };
}

test.each([
  ['start db', ['POST /nodes/pve2/lxc/101/status/start']],
  ['start 経理', ['POST /nodes/pve2/lxc/101/status/start']],
  ['start ＤＢ', ['POST /nodes/pve2/lxc/101/status/start']],
  ['start web', []],
  ['stop 100 db --timeout 5', ['POST /nodes/pve1/qemu/100/status/shutdown timeout=5']],
  ['stop web --force', ['POST /nodes/pve1/qemu/100/status/stop overrule-shutdown=1']],
  ['restart web db', ['POST /nodes/pve1/qemu/100/status/reboot', 'POST /nodes/pve2/lxc/101/status/start']],
  ['snapshot db before', ['POST /nodes/pve2/lxc/101/snapshot snapname=before']],
  ['backup db --storage nas', ['POST /nodes/pve2/vzdump storage=nas&vmid=101&remove=0&like-job=1']],
  ['remove db --yes', ['DELETE /nodes/pve2/lxc/101 purge=1']],
])('ryokan %s sends its requests to the node of the guest', async (line, changes) => {
  expect(await run(`ryokan ${line}`)).toMatchObject({ code: 0, changes });
});

test.each(['start', 'stop', 'restart', 'backup', 'remove --yes'])(
  'ryokan %s lists the candidates for an ambiguous name and acts on no guest',
  async (verb) => {
    const { code, err, changes } = await run(`ryokan ${verb} web db twin`);
    expect({ code, changes }).toEqual({ code: 255, changes: [] });
    expect(err).toMatch(/VM 102 \(twin\) on pve1.*CT 103 \(Twin\) on pve2/s);
  },
);

test.each([
  ['together if they have no start order', {}, [2, 2]],
  ['in turn if their start orders differ', { startup: 'up=3,order=2' }, [1, 2]],
  ['in turn if one has a hook script', { hookscript: 'local:snippets/a' }, [1, 2]],
])('ryokan start handles two guests %s', async (_name, config, requestsBeforeEachWait) => {
  const upid = 'UPID:pve1:1:1:1:qmstart:102:root@pam:';
  const task = `/nodes/pve1/tasks/${encodeURIComponent(upid)}`;
  const seen: number[] = [];
  const { code } = await run('ryokan start 102 103', {
    '/nodes/pve1/qemu/102/config': config,
    '/nodes/pve1/qemu/102/status/start': upid,
    '/nodes/pve2/lxc/103/status/start': upid,
    [`${task}/log`]: [],
    [`${task}/status`]: (changes: string[]) => {
      seen.push(changes.length);
      return { status: 'stopped', exitstatus: 'OK' };
    },
  });
  expect([code, seen]).toEqual([0, requestsBeforeEachWait]);
});

test('waits until HA has stopped a guest, and sends HA a start even if the guest is running', async () => {
  const path = '/nodes/pve1/qemu/100/status/current';
  const responses = { [path]: { status: 'running', ha: { managed: 1 } } };
  let waits = 0;
  const sleep = async () => {
    if (++waits === 3) responses[path].status = 'stopped';
  };
  expect((await run('ryokan start web', responses)).changes).toEqual([
    'POST /nodes/pve1/qemu/100/status/start',
  ]);
  expect((await run('ryokan stop web', responses, { sleep })).code).toBe(0);
  expect(waits).toBe(3);
});

test.each([
  ['db', '/nodes/pve2/lxc/101', { frozen: 1 }],
  ['web', '/nodes/pve1/qemu/100', { qmpstatus: 'io-error' }],
])('resumes the paused guest %s, and does not wait for its SSH', async (name, path, state) => {
  const responses = {
    [`${path}/status/current`]: { status: 'running', ...state },
    [`${path}/connection`]: { state: 'waiting' },
  };
  expect((await run(`ryokan start ${name}`, responses)).changes).toEqual([`POST ${path}/status/resume`]);
  expect((await run(`ryokan ssh ${name} --timeout 0`, responses)).err).toContain('is paused');
});

test('does not call a VM running that has powered off during its backup', async () => {
  const state = { status: 'running', qmpstatus: 'shutdown', lock: 'backup' };
  expect(await run('ryokan start web', { '/nodes/pve1/qemu/100/status/current': state })).toMatchObject({
    code: 255,
    changes: [],
    err: expect.stringContaining('has powered off during its backup'),
  });
});

test('leaves the options of a remote command to that command', async () => {
  expect(parseArguments(sshCommand.spec, 'web --user ann rm -i a -- b'.split(' ')).params).toEqual({
    guest: 'web',
    user: 'ann',
    command: ['rm', '-i', 'a', '--', 'b'],
  });
  const stopped = { '/nodes/pve1/qemu/100/connection': { state: 'stopped' } };
  expect((await run('ryokan ssh web df -h', stopped)).err).toContain('is stopped');
});

test('removes a hibernated VM', async () => {
  const state = { status: 'stopped', lock: 'suspended' };
  const path = '/nodes/pve1/qemu/100';
  const { changes } = await run('ryokan remove web --yes', {
    [`${path}/config`]: state,
    [`${path}/status/current`]: state,
  });
  expect(changes).toEqual([`DELETE ${path} purge=1&skiplock=1`]);
});

test('suggests a similar name, but does not act on it', async () => {
  expect(await run('ryokan stop wbe')).toMatchObject({ changes: [], err: expect.stringContaining("'web'") });
});

test('removes a running guest only after the answer yes', async () => {
  expect(await run('ryokan remove web')).toMatchObject({ code: 2, changes: [] });
  expect(await run('ryokan remove web', {}, { askLine: async () => '' })).toMatchObject({
    code: 1,
    changes: [],
  });
  expect((await run('ryokan remove web', {}, { askLine: async () => 'yes' })).changes).toEqual([
    'POST /nodes/pve1/qemu/100/status/stop overrule-shutdown=1',
    'DELETE /nodes/pve1/qemu/100 purge=1',
  ]);
});

test('lists what the node would remove in the question', async () => {
  const consequences = [
    { action: 'trash', kind: 'volume', id: 'a', name: 'local:vm-100-disk-0', size: 1024 },
  ];
  const responses = { 'dry-run /nodes/pve1/qemu/100': { blocked: [], consequences } };
  const { err } = await run('ryokan remove web', responses, { askLine: async () => 'no' });
  expect(err).toContain('Will be moved to the trash:\n  local:vm-100-disk-0, 1.00 KiB\n');
});

test('asks before a removal that breaks a guest, but only at a terminal', async () => {
  const consequences = [{ action: 'break', kind: 'guest', id: '100', name: 'VM 100 (web)' }];
  const responses = {
    'dry-run /nodes/pve1/storage/nas/content/nas%3Aa': { blocked: [], consequences, unnamed: { break: 2 } },
  };
  const answering = (answer: string) => ({ askLine: async () => answer, stdoutIsTerminal: true });
  expect(await run('pvesm free nas:a', responses, answering('no'))).toMatchObject({
    code: 1,
    changes: [],
    err: expect.stringContaining('Will stop working:\n  VM 100 (web)\n  2 more that you may not see\n'),
  });
  const byPath = 'pvesh delete /nodes/pve1/storage/nas/content/nas:a';
  expect(await run(byPath, responses, answering('no'))).toMatchObject({ code: 1, changes: [] });
  const removed = { code: 0, changes: ['DELETE /nodes/pve1/storage/nas/content/nas%3Aa'] };
  expect(await run('pvesm free nas:a', responses, answering('yes'))).toMatchObject(removed);
  expect(await run('pvesm free nas:a', responses)).toMatchObject({ ...removed, err: '' });
});

test('keeps a guest that has taken over the VMID while the question was open', async () => {
  const responses: Record<string, unknown> = {};
  const askLine = async () => {
    responses['/cluster/resources vm'] = [{ ...guests[0], uid: 'b' }];
    return 'yes';
  };
  expect(await run('ryokan remove web', responses, { askLine })).toMatchObject({ code: 1, changes: [] });
});

test('does not power off a protected guest', async () => {
  const result = await run('ryokan remove web --yes', { '/nodes/pve1/qemu/100/config': { protection: 1 } });
  expect(result).toMatchObject({ code: 255, changes: [], err: expect.stringContaining('protected') });
});

const backups = {
  '/cluster/resources storage': [{ node: 'pve2', storage: 'local', content: 'iso,backup' }],
  '/nodes/pve2/storage/local/content': [
    { volid: 'old', vmid: 100, format: 'vma.zst', ctime: 1 },
    { volid: 'new', vmid: 100, format: 'vma.zst', ctime: 2 },
  ],
  '/nodes/pve2/vzdump/extractconfig old': 'name: mail\n',
  '/nodes/pve2/vzdump/extractconfig new': 'name: web\n',
  '/cluster/nextid': '105',
};

test('restores a guest whose VMID has been reused under a new one', async () => {
  expect((await run('ryokan restore mail', backups)).changes).toEqual([
    'POST /nodes/pve2/qemu archive=old&vmid=105',
  ]);
});

test('reports an offline node whose storages it could not search for backups', async () => {
  const nodes = [{ node: 'pve3', status: 'offline' }];
  const { err } = await run('ryokan restore mail', { ...backups, '/cluster/resources node': nodes });
  expect(err).toMatch(/pve3 is offline.*newer backups/);
});

const trashed = { id: 'e1', node: 'pve1', kind: 'guest', vmid: 100, name: 'mail', uid: 'm', text: 'mail' };

test.each([
  ['mail', 'POST /nodes/pve1/trash/e1'],
  ['100', 'POST /nodes/pve1/trash/e1'],
  ['mail --from-trash 0', 'POST /nodes/pve2/qemu archive=old&vmid=105'],
  ['mail --storage fast', 'POST /nodes/pve2/qemu storage=fast&archive=old&vmid=105'],
])('ryokan restore %s of a guest in the trash sends %s', async (words, request) => {
  const entries = [trashed, { ...trashed, id: 'e0', name: 'earlier', uid: 'e' }];
  const { changes } = await run(`ryokan restore ${words}`, { ...backups, '/cluster/trash': entries });
  expect(changes).toEqual([request]);
});

test('empties the trash from its oldest entry, so that a template goes after its clones', async () => {
  const entries = [
    { ...trashed, id: 'template', time: 2 },
    { ...trashed, id: 'clone', time: 1 },
  ];
  const { changes } = await run('ryokan remove all --from-trash --yes', { '/cluster/trash': entries });
  expect(changes).toEqual(['DELETE /nodes/pve1/trash/clone', 'DELETE /nodes/pve1/trash/template']);
});

test('starts a guest from the trash under its new VMID', async () => {
  const restored = { type: 'qemu', vmid: 106, node: 'pve1', uid: 'm' };
  const { changes } = await run('ryokan restore mail --start', {
    '/cluster/trash': [trashed],
    '/cluster/resources vm': (sent: string[]) => [...guests, ...(sent.length > 0 ? [restored] : [])],
  });
  expect(changes).toEqual(['POST /nodes/pve1/trash/e1', 'POST /nodes/pve1/qemu/106/status/start']);
});

test.each(['pct restore 100 local:backup/b --force 1', 'qmrestore local:backup/b 100 --force 1'])(
  '%s asks before it replaces another guest',
  async (line) => {
    const detail = 'the backup is of another guest (db2)';
    const consequences = [{ action: 'overwrite', kind: 'guest', id: '100', name: 'CT 100 (wiki)', detail }];
    const reports = new Proxy({}, { get: () => ({ consequences }) });
    const { err, changes } = await run(line, reports, { stdoutIsTerminal: true, askLine: async () => 'no' });
    expect(err).toMatch(/wiki.*db2/);
    expect(changes).toEqual([]);
  },
);

test.each(['pct restore 105 local:backup/b', 'qmrestore local:backup/b 105', 'pveam remove local:vztmpl/a'])(
  '%s prints only the UPID with --detach',
  async (line) => {
    const upid = 'UPID:pve1:1:1:1:qmrestore:105:root@pam:';
    const responses = new Proxy(
      {},
      { get: (_, key) => (String(key).startsWith('dry-run') ? { consequences: [] } : upid) },
    );
    expect(await run(`${line} --detach`, responses)).toMatchObject({ code: 0, out: `${upid}\n` });
  },
);

test('restores the newest backup of a guest that has had two VMIDs, with its MAC addresses', async () => {
  const { changes } = await run('ryokan restore mail', {
    ...backups,
    '/nodes/pve2/storage/local/content': [
      { volid: 'old', vmid: 100, format: 'vma', ctime: 1 },
      { volid: 'new', vmid: 101, format: 'vma', ctime: 2 },
    ],
    '/nodes/pve2/vzdump/extractconfig old': 'meta: ctime=1,uid=m\nname: mail\n',
    '/nodes/pve2/vzdump/extractconfig new': 'meta: ctime=1,uid=m\nname: mail\n',
  });
  expect(changes).toEqual(['POST /nodes/pve2/qemu archive=new&vmid=105']);
});

test.each([
  ['has another name', 'meta: uid=m\nname: post\n', ['POST /nodes/pve2/qemu archive=new&vmid=105']],
  ['cannot be read', '', []],
])('does not restore an older backup if the newest one %s', async (_, config, expected) => {
  const { changes } = await run('ryokan restore mail', {
    ...backups,
    '/nodes/pve2/vzdump/extractconfig old': 'meta: uid=m\nname: mail\n',
    '/nodes/pve2/vzdump/extractconfig new': config,
  });
  expect(changes).toEqual(expected);
});

test('restores a shared backup on a node with the storage and the bridge of the guest', async () => {
  const status = 'available';
  const responses = {
    '/cluster/resources storage': [
      ...['pve1', 'pve2', 'pve3'].map((node) => ({
        node,
        status,
        storage: 'nas',
        content: 'backup',
        shared: 1,
      })),
      ...['pve2', 'pve3'].map((node) => ({ node, status, storage: 'ssd' })),
    ],
    '/nodes/pve1/storage/nas/content': [{ volid: 'a', vmid: 200, format: 'vma', ctime: 1 }],
    '/nodes/pve1/vzdump/extractconfig a': 'name: mail\nnet0: virtio,bridge=vmbr1\nscsi0: ssd:disk\n',
    '/nodes/pve2/network any_bridge': [],
    '/nodes/pve3/network any_bridge': [{ iface: 'vmbr1' }],
  };
  const restore = async (words: string) => (await run(`ryokan restore ${words}`, responses)).changes;
  expect(await restore('mail')).toEqual(['POST /nodes/pve3/qemu archive=a&vmid=200']);
  expect(await restore('mail --node pve2')).toEqual(['POST /nodes/pve2/qemu archive=a&vmid=200']);
  expect(await restore('mail --node pve4')).toEqual([]);
});

test('advises replacing a guest only with its own backup', async () => {
  const withUid = (uid: string) => ({
    ...backups,
    '/nodes/pve2/vzdump/extractconfig new': `meta: ctime=1\nname: mail\n#qmdump#meta: ctime=1,uid=${uid}\n`,
  });
  expect((await run('ryokan restore 100', withUid('a'))).err).toContain('qmrestore new 100 --force');
  expect((await run('ryokan restore 100', withUid('b'))).changes).toEqual([
    'POST /nodes/pve2/qemu archive=new&vmid=105',
  ]);
});

test('prefers a guest to an image of the same name, except for a removal', async () => {
  const responses = { '/cluster/resources vm': [guests[0], { ...guests[2], name: 'web', template: 1 }] };
  expect((await run('ryokan stop web', responses)).changes).toEqual([
    'POST /nodes/pve1/qemu/100/status/shutdown',
  ]);
  expect(await run('ryokan remove web --yes', responses)).toMatchObject({ code: 255, changes: [] });
});

test.each([
  ['a pool', { pool: 'ann' }, []],
  ['an ACL entry', {}, [{ path: '/vms/100' }]],
])(
  'does not let a guest that is delegated by %s take the name of an image or a VMID',
  async (_how, fields, acl) => {
    const responses = {
      '/cluster/resources vm': [
        { ...guests[0], 'display-name': '105', ...fields },
        { ...guests[2], name: 'web', template: 1 },
      ],
      '/access/acl': acl,
    };
    for (const line of ['ryokan backup web', 'ryokan stop 105'])
      expect(await run(line, responses)).toMatchObject({ code: 255, changes: [] });
  },
);

test('does not restore over an existing guest', async () => {
  expect(await run('ryokan restore web', backups)).toMatchObject({ code: 255, changes: [] });
});

test('qm refuses a name and suggests the VMID', async () => {
  expect(await run('qm start web')).toMatchObject({
    code: 255,
    changes: [],
    err: expect.stringContaining('Use 100 for VM 100 (web) on pve1'),
  });
});

test.each(['-1', 'many'])('ryokan top refuses the limit %s', async (limit) => {
  const { code, err } = await run(`ryokan top --limit ${limit}`, { '/cluster/guest-usage': [] });
  expect([code, err]).toEqual([2, expect.stringContaining('--limit must be a number')]);
});

test('ryokan updates --log names each of several guests', async () => {
  const { out } = await run('ryokan updates web db --log', {
    '/nodes/pve1/guest-updates/100/log': { text: 'first' },
    '/nodes/pve2/guest-updates/101/log': { text: 'second' },
  });
  expect(out).toMatch(/^==> .*web.*\nfirst\n==> .*101.*\nsecond\n$/);
});

test('ryokan updates shows and names the security updates that apt keeps back', async () => {
  const held = { held: 2, 'held-security': 2, 'held-packages': ['curl', 'sudo'] };
  const { out, err } = await run('ryokan updates web', {
    '/cluster/guest-updates': [
      { vmid: 100, kind: 'system', state: 'pending', updates: 0, security: 0, ...held },
    ],
  });
  expect(out).toMatch(/0 \(\+2 held\) +0 \(\+2 held\)/);
  expect(err).toContain('held: curl sudo');
});

test.each([
  ['updates web --log', { '/nodes/pve1/guest-updates/100/log': { text: '' } }, 'has printed anything'],
  ['top', { '/cluster/guest-usage': [] }, 'No guest is running'],
])('ryokan %s explains an empty result', async (line, responses, text) => {
  expect(await run(`ryokan ${line}`, responses)).toMatchObject({
    out: '',
    err: expect.stringContaining(text),
  });
});
