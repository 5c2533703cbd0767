import { describe, expect, it } from 'vitest';
import { defaultJob } from '../../backup/core/default-job.ts';
import { formatSections } from '../../config-store/documents/section-document.ts';
import { ownDocuments, sharedDocuments } from './documents/rules.ts';
import { noRenames, planJoin } from './join-plan.ts';
import { documentsOf } from './join-task.ts';
import { mergeJobs, renameStorages } from './merged-documents.ts';
import { checkClock, checkVotes } from './preflight.ts';
import { volumesNamedAfter } from './rename-volumes.ts';

const documents = (texts: Readonly<Record<string, string>>) =>
  documentsOf(Object.entries(texts).map(([path, text]) => ({ path, text })));

const local = 'dir: local\n\tpath storage\n\tcontent images,iso\n';
const cluster = documents({
  'cluster.json': JSON.stringify({ name: 'home', version: 3, nodes: {} }),
  'vmlist/100': 'qemu pve1\n',
  'vmlist/101': 'qemu pve1\n',
  'storage.cfg': `${local}\tnodes pve1\n\nnfs: backup\n\tserver 192.0.2.9\n\texport /a\n`,
  'user.cfg':
    'user:admin@pve:1:0:::::\nuser:ann@pve:1:0:::::\ngroup:ops:ann@pve::\npool:web::100::\nacl:1:/:admin@pve:Administrator:\nacl:1:/:@ops:Administrator:\n',
  'jobs.cfg': 'vzdump: nightly\n\tall 1\n\tschedule 22:00\n',
  'mapping/usb.cfg': 'key\n\tmap node=pve1,id=1234:5678\n',
});
const own = documents({
  'vmlist/100': 'qemu pve2\n',
  'vmlist/200': 'lxc pve2\n',
  'nodes/pve2/qemu-server/100.conf':
    'name: shop\nnet0: virtio=AA:BB:CC:DD:EE:FF\nscsi0: backup:100/vm-100-disk-0.qcow2,size=4G\nide2: none,media=cdrom\n',
  'nodes/pve2/lxc/200.conf': 'hostname: dns\nrootfs: local:200/vm-200-disk-0.raw,size=1G\n',
  'nodes/pve2/config': 'wakeonlan: x\n',
  'firewall/100.fw': '[OPTIONS]\nenable: 1\n',
  'storage.cfg': `${local}\nnfs: backup\n\tserver 192.0.2.8\n\texport /b\n`,
  'user.cfg':
    'user:admin@pve:1:0:::::\nuser:ann@pve:1:0:Ann::::\nuser:bob@pve:1:0:::::\ngroup:ops:bob@pve::\npool:web::100,200:backup:\nacl:1:/:admin@pve:Administrator:\nacl:1:/vms:bob@pve:PVEVMAdmin:\nacl:1:/vms/100:bob@pve,ann@pve,@ops:PVEVMUser:\n',
  'priv/shadow.cfg': 'ann:$5$other:\nbob:$5$bob:\n',
  'jobs.cfg': 'vzdump: nightly\n\tvmid 100,200\n\tstorage backup\n\tschedule 01:00\n',
  'mapping/usb.cfg': 'key\n\tmap node=pve2,id=1234:5678\n',
});
const plan = (running = false) => planJoin({ node: 'pve2', own, cluster, isRunning: () => running });
const parts = { node: 'pve2', own, cluster };
const merged = (path: string) =>
  sharedDocuments(parts, plan().renames).find((write) => write.path === path)?.text ?? '';

describe('planJoin', () => {
  it('assigns free VMIDs to stopped guests and renames conflicting storages, jobs and groups', () => {
    const { renames, blockers } = plan();
    expect(blockers).toEqual([]);
    expect([...renames.vmids]).toEqual([[100, 102]]);
    expect([...renames.storages]).toEqual([['backup', 'backup-pve2']]);
    expect([...renames.jobs]).toEqual([['nightly', 'nightly-pve2']]);
    expect([...renames.groups]).toEqual([['ops', 'ops-pve2']]);
  });

  it('describes each conflict and its resolution', () => {
    const text = plan().conflicts.map(String).join('\n');
    for (const part of ['VMID 100 (shop)', 'gets VMID 102', "'backup-pve2'", "'ann@pve'", "'nightly-pve2'"])
      expect(text).toContain(part);
    expect(text).not.toContain('admin@pve');
    expect(plan().notes.map(String).join()).toContain("Permissions on '/vms'");
    expect(plan().notes.map(String).join()).toContain("Pool 'web'");
  });

  it('blocks the join if a guest with a conflicting VMID is running', () => {
    expect(plan(true).blockers.map(String).join()).toContain('shut it down');
    expect(plan(true).renames.vmids.size).toBe(0);
  });

  it('names the notification targets and matchers that the join drops', () => {
    const notifying = documents({
      'notifications.cfg':
        'gotify: phone\n\tserver https://push.example\n\nmatcher: errors\n\ttarget phone\n',
    });
    const { notes } = planJoin({ ...parts, own: notifying, isRunning: () => false });
    expect(String(notes)).toContain('replace those of this node: phone, errors.');
  });

  it('reports no problems for a freshly installed node', () => {
    const fresh = documents({
      'storage.cfg': local,
      'user.cfg': 'user:admin@pve:1:0:::::\nacl:1:/:admin@pve:Administrator:\n',
    });
    const { blockers, conflicts, notes } = planJoin({ ...parts, own: fresh, isRunning: () => false });
    expect([...blockers, ...conflicts, ...notes]).toEqual([]);
    expect(sharedDocuments({ ...parts, own: fresh }, plan().renames).map(({ path }) => path)).toEqual([
      'storage.cfg',
    ]);
  });
});

describe('merging the config of a joining node', () => {
  it("writes the node's guests with their new VMIDs and storage names", () => {
    const writes = new Map(
      ownDocuments(parts, plan().renames)
        .flat()
        .map(({ path, text }) => [path, text]),
    );
    expect([...writes.keys()].sort()).toEqual([
      'firewall/102.fw',
      'nodes/pve2/config',
      'nodes/pve2/lxc/200.conf',
      'nodes/pve2/qemu-server/102.conf',
      'vmlist/102',
      'vmlist/200',
    ]);
    expect(writes.get('nodes/pve2/qemu-server/102.conf')).toContain('scsi0: backup-pve2:100/vm-100-disk-0');
  });

  it("restricts the joining node's storages to that node, and adds the node to common storages", () => {
    expect(merged('storage.cfg')).toMatch(/dir: local\n(\t.*\n)*\tnodes pve1,pve2\n/);
    expect(merged('storage.cfg')).toMatch(/nfs: backup-pve2\n(\t.*\n)*\tnodes pve2\n/);
  });

  it("imports users, but imports ACL entries only for the joining node's guests", () => {
    const text = merged('user.cfg');
    expect(text).toContain('user:bob@pve:');
    expect(text).toContain('group:ops-pve2:bob@pve:');
    expect(text).toContain('pool:web::100,102,200:backup-pve2:');
    expect(text).toContain('acl:1:/vms/102:@ops-pve2:PVEVMUser:\nacl:1:/vms/102:bob@pve:PVEVMUser:\n');
    expect(text).not.toContain('acl:1:/vms:');
    expect(merged('priv/shadow.cfg')).toBe('bob:$5$bob:\n');
  });

  it("restricts imported jobs to the joining node and merges that node's resource mappings", () => {
    expect(merged('jobs.cfg')).toContain('vzdump: nightly-pve2\n\tvmid 102,200\n\tstorage backup-pve2\n');
    expect(merged('jobs.cfg')).toContain('\tnode pve2\n');
    expect(merged('mapping/usb.cfg')).toMatch(/node=pve1.*\n.*node=pve2/);
  });
});

it.each([
  ['local', '01:10', true, false],
  ['usb', '01:10', false, false],
  ['usb', '01:10', true, true],
  ['local', '12:00', false, true],
])(
  'a default job on %s at %s, on a node with guests: %s, joins the cluster: %s',
  (storage, schedule, hasGuests, joins) => {
    const text = formatSections([defaultJob(schedule, { storage, hasRetention: false })]);
    const joining = documents({ 'jobs.cfg': text, ...(hasGuests ? { 'vmlist/200': 'qemu pve2\n' } : {}) });
    expect(mergeJobs({ ...parts, own: joining }, noRenames)?.includes('default-backup') ?? false).toBe(joins);
  },
);

it('renames storages in volume IDs but not in descriptions or MAC addresses', () => {
  const storages = new Map([['AA', 'x']]);
  const text =
    '#AA:1\nnet0: virtio=AA:BB\nscsi0: AA:v,cache=none\ncicustom: user=AA:snippets/u\nvmstate: AA:s\n';
  expect(renameStorages(text, { storages })).toBe(
    '#AA:1\nnet0: virtio=AA:BB\nscsi0: x:v,cache=none\ncicustom: user=x:snippets/u\nvmstate: x:s\n',
  );
});

it('lists each volume with a VMID in its name exactly once, from any config section', () => {
  const text =
    'scsi0: local:100/vm-100-disk-0.qcow2,size=1G\nmp0: fast:subvol-100-disk-1,mp=/a\nide2: local:iso/a.iso\n[s]\nscsi0: local:100/vm-100-disk-0.qcow2\nvmstate: local:100/vm-100-state-s.raw\n';
  expect(volumesNamedAfter(text, 100)).toEqual([
    'local:100/vm-100-disk-0.qcow2',
    'fast:subvol-100-disk-1',
    'local:100/vm-100-state-s.raw',
  ]);
});

describe('preflight checks', () => {
  it.each([
    [0, 'ok'],
    [-5000, 'warning'],
    [40_000, 'error'],
  ])('rates a clock offset of %i ms', (ahead, state) => {
    expect(checkClock(100_000 + ahead, 99_990, 100_010).state).toBe(state);
  });

  it('warns that a second node gets no vote and suggests a witness', () => {
    const node = { id: 1, address: '192.0.2.1', port: 8006, fingerprint: '', publicKey: '' };
    const members = { name: 'home', version: 1, nodes: { pve1: node } };
    expect(checkVotes(members, 'pve2', false)).toMatchObject({ state: 'warning' });
    expect(String(checkVotes(members, 'pve2', false).text)).toContain('witness');
    const two = { ...members, nodes: { pve1: node, pve2: { ...node, id: 2 } } };
    expect(checkVotes(two, 'nas', true)).toMatchObject({ state: 'ok' });
    expect(checkVotes(two, 'pve3', false)).toMatchObject({ state: 'ok' });
  });
});

it.each([
  ['returns the HA settings and permissions of its guests when a node rejoins', { pve2: {} }, true],
  ['does not transfer HA settings or the permissions of known users for a new node', {}, false],
])('%s', (_title, removed, isReturned) => {
  const users = 'user:ann@pve:1:0:::::\nuser:bob@pve:1:0:::::\ntoken:ann@pve!ci:0:1::\n';
  const secrets = { 'priv/token.cfg': 'ann@pve!ci secret\n' };
  const parts = {
    node: 'pve2',
    isRunning: () => false,
    cluster: documents({
      ...secrets,
      'cluster.json': JSON.stringify({ nodes: {}, removed }),
      'user.cfg': users,
      'priv/shadow.cfg': 'ann:$5$ann:\nbob:$5$another:\n',
      'ha/resources.cfg': 'ct: 200\n',
      'ha/rules.cfg': 'node-affinity: web\n\tresources ct:200\n\tnodes pve1\n',
    }),
    own: documents({
      ...secrets,
      'vmlist/100': 'qemu pve2\n',
      'user.cfg': `${users}acl:1:/vms/100:ann@pve,bob@pve,ann@pve!ci:PVEVMUser:\nacl:1:/pool/a:ann@pve:PVEAuditor:\n`,
      'priv/shadow.cfg': 'ann:$5$ann:\nbob:$5$bob:\n',
      'ha/resources.cfg': 'vm: 100\n\tmax_restart 3\n',
      'ha/rules.cfg': 'node-affinity: web\n\tresources vm:100\n\tnodes pve1\n',
    }),
  };
  const written = sharedDocuments(parts, planJoin(parts).renames)
    .map(({ text }) => text)
    .join('');
  for (const setting of [
    'vm: 100\n\tmax_restart 3',
    'ct:200,vm:100',
    ':/vms/100:ann@pve:',
    ':/vms/100:ann@pve!ci:',
  ])
    expect(written.includes(setting), setting).toBe(isReturned);
  expect(written).not.toContain('PVEAuditor');
});

it('keeps the default storage on all nodes of a cluster that has no storage.cfg yet', () => {
  const fresh = { ...parts, cluster: documents({}), isRunning: () => false };
  const text = sharedDocuments(fresh, planJoin(fresh).renames).find(
    ({ path }) => path === 'storage.cfg',
  )?.text;
  expect(text).toContain('dir: local\n');
  expect(text).not.toMatch(/dir: local\n(\t.*\n)*\tnodes/);
});

describe('joining with a line in vzdump.cron that the cluster also has', () => {
  const cron = '0 2 * * * root vzdump --all 1 --storage local\n';
  const join = (node: string, theirs: Readonly<Record<string, string>>) => {
    const both = { node, own: documents({ 'vzdump.cron': cron }), cluster: documents(theirs) };
    const { renames } = planJoin({ ...both, isRunning: () => false });
    return sharedDocuments(both, renames).find(({ path }) => path === 'jobs.cfg')?.text ?? '';
  };

  it('does not restrict the job of the cluster to the joining node', () => {
    expect(join('pve2', { 'vzdump.cron': cron })).toBe('');
  });

  it('keeps a job of its own for a guest that gets another VMID', () => {
    const line = { 'vzdump.cron': '0 2 * * * root vzdump 100\n' };
    const both = {
      node: 'pve2',
      own: documents({ ...line, 'vmlist/100': 'qemu pve2\n' }),
      cluster: documents({ ...line, 'vmlist/100': 'qemu pve1\n' }),
    };
    const writes = sharedDocuments(both, planJoin({ ...both, isRunning: () => false }).renames);
    expect(writes.find(({ path }) => path === 'jobs.cfg')?.text).toContain('vmid 101\n\tnode pve2');
  });

  it('keeps the job of each node that joins', () => {
    const text = join('pve3', { 'jobs.cfg': join('pve2', {}) });
    expect(text.match(/node pve\d/g)).toEqual(['node pve2', 'node pve3']);
  });
});
