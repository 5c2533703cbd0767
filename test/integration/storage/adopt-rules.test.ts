/** Tests the adoption of guests and the import of settings in this process, with a real database and real images. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer } from 'node:tls';
import { afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type {
  AdoptionSelection,
  GuestAdoptionPlan,
  ImportedSetting,
} from '../../../packages/api/src/methods/migration/adoption.ts';
import {
  readShadow,
  readTfaConfig,
  readUserConfig,
} from '../../../packages/server/src/access/access-documents.ts';
import {
  bed,
  node,
  useTestbed,
} from '../../../packages/server/src/api/handlers/storage/testing/local-storage-testbed.ts';
import { ownershipOf } from '../../../packages/server/src/backup/core/ownership.ts';
import { catalog } from '../../../packages/server/src/config-store/catalog/catalog.ts';
import { readGuest, registerGuest, usedVmids } from '../../../packages/server/src/guests/core/guest-store.ts';
import { identityOf } from '../../../packages/server/src/guests/core/identity.ts';
import { unusedVmid } from '../../../packages/server/src/guests/core/next-vmid.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { ensureSystemUsers } from '../../../packages/server/src/host/process/users.ts';
import { adoptGuests } from '../../../packages/server/src/import/adopt/adopt.ts';
import { readConfigDb } from '../../../packages/server/src/import/adopt/config-db.ts';
import { assertHostsSilent } from '../../../packages/server/src/import/adopt/old-hosts.ts';
import { planGuestAdoption } from '../../../packages/server/src/import/adopt/plan.ts';
import { testTask } from '../../../packages/server/src/node/testing/services.ts';
import { jobs } from '../../../packages/server/src/tasks/jobs/jobs.ts';
import { createOldImage, writeConfigDb } from '../../support/import/old-host.ts';

useTestbed();
// The start check needs the user of the guests, and no node has run on a new system.
beforeAll(async () => void (await ensureSystemUsers()));
let root: string;
let path: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'ryokan-old-host-'));
  // The start check reads the accelerator from the settings of the node.
  await writeFile(bed.services.paths.nodeJson, '{}');
});
afterEach(() => rm(root, { recursive: true }));

const base = `${node}/import-assistant`;
const url = `${base}/adoption`;
const vmPath = 'nodes/old/qemu-server/100.conf';
const disk = '100/vm-100-disk-0.raw';
const vm = `name: web\nscsi0: local:${disk},size=1M\n`;

/** Returns the path of the first disk. */
async function oldHost(files: Record<string, string> = {}, sql = ''): Promise<string> {
  path = await writeConfigDb(root, { [vmPath]: vm, ...files }, sql);
  return createOldImage(root, disk);
}
const request = (options: Partial<AdoptionSelection> = {}) => ({ path, 'hosts-are-off': 'old', ...options });
const plan = async () => (await bed.call('GET', url, { path })).data as GuestAdoptionPlan;
const refusal = async (options?: Partial<AdoptionSelection>) =>
  (await bed.call('POST', url, request(options))).reason;
const adopt = async (options?: Partial<AdoptionSelection>) =>
  expect((await bed.task('POST', url, request(options))).status).toMatch(/^(OK|WARNINGS)/);
const configOf = (vmid: number) => readGuest(bed.services.store, 'qemu', 'pve1', vmid).file;
const addGuest = (vmid: number, text: string) =>
  registerGuest(bed.services.store, 'qemu', 'pve1', vmid, text, 'test');
const setAside = async () =>
  (await bed.services.storage.list('old-local'))
    .flatMap((volume) => (volume.setAside ? volume.name : []))
    .sort();

describe('reading config.db', () => {
  test('plans from the log without changing the database, the old storage or the store', async () => {
    await oldHost({ empty: '' });
    const state = async () => [
      await readdir(root, { recursive: true }),
      (await readdir(bed.services.paths.run)).filter((name) => name !== 'qemu-version'),
      await readFile(path, 'hex'),
      await readFile(`${path}-wal`, 'hex'),
      bed.services.store.list(''),
    ];
    const before = await state();
    expect(await plan()).toMatchObject({
      hosts: ['old'],
      storages: [{ storage: 'old-local', new: 1 }],
      guests: [{ state: 'ready' }],
    });
    expect((await bed.call('GET', `${base}/config-db`, { path, file: vmPath })).data).toBe(vm);
    expect(await state()).toEqual(before);
  });

  test('warns if the log is missing', async () => {
    await oldHost();
    await rm(`${path}-wal`);
    expect(await plan()).toMatchObject({ guests: [], notes: [{ level: 'warning' }] });
  });

  test.each([
    ['a cycle', 'UPDATE tree SET parent = 2 WHERE inode = 1'],
    ['a lost directory', 'DELETE FROM tree WHERE inode = 1'],
    ['a view', 'ALTER TABLE tree RENAME TO other; CREATE VIEW tree AS SELECT * FROM other'],
  ])('rejects a database with %s', async (_name, sql) => {
    await oldHost({}, sql);
    expect(await refusal()).toContain('damaged');
  });
});

describe('adoption in place', () => {
  test('exempts the backups of the old host from retention', async () => {
    await oldHost();
    await bed.services.store.commit([], [{ path: catalog.backupState.path(100), text: '{}' }]);
    await adopt();
    const adopted = identityOf(configOf(100).properties);
    const ownership = await ownershipOf(bed.services, 100);
    expect(ownership.isOwn({ uid: undefined, fingerprint: adopted.fingerprint }, 1000)).toBe(false);
    expect(ownership.isOwn(adopted, Date.now() / 1000)).toBe(true);
  });

  test('keeps snapshots and firewall rules, and omits host access, locks and pending deletions', async () => {
    await oldHost({
      [vmPath]: `#日本語\n${vm}args: -S\nlock: destroyed\nonboot: 1\nscsi1: /dev/none\nide2: local:iso/a.iso,media=cdrom\nparent: one\n\n[PENDING]\ndelete: !scsi0\n\n[one]\n${vm}snaptime: 5\nargs: -S\nvmstate: local:100/vm-100-state-one.raw\n`,
      'firewall/100.fw': '[RULES]\nGROUP closed\n',
      'firewall/cluster.fw': '[group closed]\nIN DROP\n',
    });
    const omitted = (await plan()).guests[0]?.notes.flatMap(({ key }) => key ?? []);
    expect(omitted?.sort()).toEqual([
      'args',
      'firewall',
      'ide2',
      'lock',
      'onboot',
      'scsi0',
      'scsi1',
      'vmstate',
    ]);
    expect(await refusal()).toContain('--omit 100:scsi1');
    await adopt({ omit: ['100:scsi1'] });
    const scsi0 = `old-local:${disk},size=1M`;
    expect(configOf(100)).toMatchObject({
      properties: {
        scsi0,
        ide2: 'none,media=cdrom',
        parent: 'one',
        description: expect.stringContaining('日本語'),
      },
      snapshots: { one: { scsi0, snaptime: '5' } },
    });
    expect(JSON.stringify(configOf(100))).not.toMatch(/"(?:args|lock|onboot|scsi1|vmstate|force)"/);
    expect(bed.services.store.get('firewall/100.fw')?.text).toContain('IN DROP');
    expect(await setAside()).toEqual([]);
  });

  test('protects the remaining disks and backups until their container is adopted', async () => {
    const other = '101/vm-101-disk-0.raw';
    await oldHost({
      'nodes/old/lxc/101.conf': `hostname: ct\nrootfs: local:${other}\nmp0: /srv,mp=/srv\nlxc.idmap: u 0 100000 65536\n`,
      'storage.cfg': 'dir: local\n\tpath /var/lib/vz\n\tcontent images,backup\n\tprune-backups keep-last=1\n',
    });
    await createOldImage(root, other);
    await mkdir(join(root, 'var/lib/vz/dump'));
    await writeFile(join(root, 'var/lib/vz/dump/vzdump-lxc-101-2020_01_01-00_00_00.tar'), '');
    await adopt({ vmids: '100' });
    const { storage, store } = bed.services;
    expect((await bed.call('GET', `${node}/storage/old-local/reclaimable`)).data).toEqual({
      items: [],
      unchecked: [],
    });
    expect(JSON.stringify(storage.config('old-local'))).not.toContain('backup');
    await expect(storage.remove(`old-local:${other}`, 'created-by-task')).rejects.toThrow('set aside');
    expect(await unusedVmid(bed.services)).toBe(102);
    await adopt({ omit: ['101:mp0'] });
    expect(Object.keys(readGuest(store, 'lxc', 'pve1', 101).file.properties).sort()).toEqual([
      'hostname',
      'meta',
      'rootfs',
      'unprivileged',
    ]);
    expect(await setAside()).toEqual([]);
  });

  test('renames the disks for a new VMID, and continues after a failure', async () => {
    await oldHost({ [vmPath]: `${vm}unused0: local:100/vm-100-disk-1.qcow2\n` });
    await createOldImage(root, '100/vm-100-disk-1.qcow2');
    await addGuest(100, 'name: mine\n');
    expect(await refusal()).toContain('--vmid-map 100=VMID');
    const { storage } = bed.services;
    const rename = storage.rename.bind(storage);
    vi.spyOn(storage, 'rename').mockImplementationOnce(rename).mockRejectedValueOnce(new Error('I/O error'));
    const options = { 'vmid-map': ['100=200'] };
    expect((await bed.task('POST', url, request(options))).status).toBe('I/O error');
    expect(await setAside()).toEqual(['100/vm-100-disk-1.qcow2', '200/vm-200-disk-0.raw']);
    await adopt(options);
    expect(configOf(200).properties.unused0).toBe('old-local:200/vm-200-disk-1.qcow2');
    expect(await setAside()).toEqual([]);
  });

  test('adopts a template after its linked clone', async () => {
    const [template, clone] = ['900/base-900-disk-0.qcow2', '100/vm-100-disk-1.qcow2'];
    await oldHost({
      [vmPath]: `name: web\nscsi0: local:${template}/${clone}\n`,
      'nodes/old/qemu-server/900.conf': `name: base\ntemplate: 1\nscsi0: local:${template}\n`,
    });
    await createOldImage(root, template);
    await createOldImage(root, clone, '-b', `../${template}`, '-F', 'qcow2');
    expect(await refusal({ 'vmid-map': ['900=901'] })).toContain('must keep its VMID');
    await adopt({ vmids: '100', 'vmid-map': ['100=200'] });
    await adopt();
    expect(configOf(200).properties.scsi0).toBe(`old-local:${template}/200/vm-200-disk-1.qcow2`);
    expect(await setAside()).toEqual([disk]);
  });

  test('omits nothing from the configs that the wizards of Proxmox VE create', async () => {
    const mac = 'BC:24:11:00:00:01';
    const volumes = ['100/vm-100-cloudinit.qcow2', '100/vm-100-disk-1.raw', '101/vm-101-disk-0.raw'];
    await oldHost({
      [vmPath]: `${vm}agent: 1\nbios: ovmf\nboot: order=scsi0;net0\ncores: 2\nvcpus: 2\nballoon: 1024\nmemory: 2048\ncpu: x86-64-v2-AES\nide0: local:${volumes[0]},media=cdrom\nide2: none,media=cdrom\nefidisk0: local:${volumes[1]},efitype=4m,size=528K\nmeta: creation-qemu=8.1.5,ctime=1700000000\nnet0: virtio=${mac},bridge=vmbr0,firewall=1\nscsihw: virtio-scsi-single\nserial0: socket\n`,
      'nodes/old/lxc/101.conf': `arch: amd64\nfeatures: nesting=1\nhostname: ct\nnet0: name=eth0,bridge=vmbr0,hwaddr=${mac},ip=dhcp,type=veth\nostype: debian\nrootfs: local:${volumes[2]},size=1M\nunprivileged: 1\n`,
    });
    for (const name of volumes) await createOldImage(root, name);
    expect(
      (await plan()).guests.flatMap(({ notes }) => notes).filter(({ level }) => level !== 'warning'),
    ).toEqual([]);
    await adopt({ 'vmid-map': ['100=200'] });
    expect(configOf(200).properties.ide0).toBe('old-local:200/vm-200-cloudinit.qcow2,media=cdrom');
  });

  test('keeps the instance ID on the cloud-init drive', async () => {
    const [drive, id] = ['100/vm-100-cloudinit.raw', 'a'.repeat(40)];
    await oldHost({ [vmPath]: `${vm}ide0: local:${drive},media=cdrom\n` });
    await writeFile(join(root, 'meta-data'), `instance-id: ${id}\n`);
    const image = await createOldImage(root, drive);
    await run('xorriso', ['-as', 'mkisofs', '-quiet', '-R', '-o', image, join(root, 'meta-data')]);
    await adopt({ 'vmid-map': ['100=200'] });
    expect(configOf(200).properties['ci-instance']).toMatch(`${id}:`);
  });

  test('replaces a lost cloud-init drive on the storage of the disk', async () => {
    await oldHost({ [vmPath]: `${vm}ide0: gone:vm-100-cloudinit,media=cdrom\n` });
    await adopt({ 'vmid-map': ['100=200'] });
    const volid = 'old-local:200/vm-200-cloudinit.qcow2';
    expect(configOf(200).properties.ide0).toBe(`${volid},media=cdrom,size=4M`);
    expect(await bed.services.storage.info(volid)).toMatchObject({ format: 'qcow2' });
  });

  test('leaves out a missing disk only on request', async () => {
    await oldHost({ [vmPath]: `${vm}scsi1: gone:vm-100-disk-1\n` });
    expect(await refusal()).toContain('--skip-missing');
    await adopt({ 'skip-missing': true });
    expect(configOf(100).properties.scsi1).toBeUndefined();
  });

  test('refuses a disk of a local guest that has the same name', async () => {
    await oldHost();
    await bed.services.storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
    await addGuest(100, vm.replace('web', 'mine'));
    expect(await refusal({ 'storage-map': ['local=local'], 'vmid-map': ['100=200'] })).toContain(
      'belongs to guest 100',
    );
  });

  test('refuses an image that is backed by a file outside the storage', async () => {
    await oldHost({ [vmPath]: 'scsi0: local:100/vm-100-disk-1.qcow2\n' });
    await createOldImage(root, '100/vm-100-disk-1.qcow2', '-b', path, '-F', 'raw');
    expect(await refusal()).toContain('not an image of its storage');
  });

  test('gives a Windows VM and its snapshot the nearest machine version', async () => {
    const windows = `${vm}ostype: win11\nmachine: pc-q35-99.0+pve2\n`;
    await oldHost({ [vmPath]: `${windows}\n[one]\n${windows}snaptime: 5\n` });
    expect((await plan()).guests).toMatchObject([{ state: 'ready', notes: [{ key: 'machine' }] }]);
    await adopt();
    const { properties, snapshots } = configOf(100);
    expect(properties.machine).toMatch(/^pc-q35-(?!99)/);
    expect(snapshots.one?.machine).toBe(properties.machine);
  });

  test.each([
    ['cores: 8000', 'exceeds the number of CPUs'],
    ['net0: virtio=BC:24:11:00:00:01,bridge=missing0', "bridge 'missing0'"],
    ['cpu: custom-gone', 'gone'],
  ])('adopts a VM with %j, but does not call it ready', async (line, reason) => {
    await oldHost({ [vmPath]: `${vm}${line}\n` });
    expect((await plan()).guests).toMatchObject([
      { state: 'unstartable', notes: [{ message: expect.stringContaining(reason) }] },
    ]);
    await adopt();
    expect(configOf(100).properties.name).toBe('web');
  });

  test('applies overrides instead of pending changes, and maps a bind mount', async () => {
    const rootfs = '101/vm-101-disk-0.raw';
    await oldHost({
      [vmPath]: `${vm}cores: 8000\n\n[PENDING]\ncores: 7000\nmemory: 128\n`,
      'nodes/old/lxc/101.conf': `hostname: ct\nrootfs: local:${rootfs}\nmp0: /tank,mp=/data\n`,
    });
    await createOldImage(root, rootfs);
    await adopt({ set: ['100:cores=1', '100:scsi0=discard=on', `101:mp0=${root}/var/lib/pve-cluster`] });
    expect(configOf(100).properties).toMatchObject({
      cores: '1',
      scsi0: `old-local:${disk},size=1M,discard=on`,
    });
    expect(configOf(100).pending.properties).toEqual({ memory: '128' });
    const { mp0 } = readGuest(bed.services.store, 'lxc', 'pve1', 101).file.properties;
    expect(mp0).toBe(`${root}/var/lib/pve-cluster,mp=/data`);
  });

  // The QEMU of Proxmox VE takes no file locks.
  test.each(['on', 'off'])('refuses a disk that QEMU has open with locking=%s', async (locking) => {
    const options = `driver=raw,file.filename=${await oldHost()},file.locking=${locking}`;
    const holder = spawn('qemu-io', ['--image-opts', options]);
    try {
      await once(holder.stdout, 'data');
      expect(await refusal()).toContain('is in use');
    } finally {
      holder.stdin.end();
      await once(holder, 'close');
    }
  });

  test('requires all old nodes to be off for a shared disk, and notices a write to it', async () => {
    const image = await oldHost({
      'storage.cfg': 'dir: local\n\tpath /var/lib/vz\n\tshared 1\n',
      'corosync.conf':
        'nodelist {\n  node {\n    name: old\n  }\n  node {\n    name: peer\n  }\n}\ntotem {\n  cluster_name: lab\n}\n',
    });
    expect(await refusal()).toMatch(/--hosts-are-off old,peer$/);
    const confirmed = { path, 'hosts-are-off': 'old,peer' };
    expect((await bed.call('POST', url, confirmed)).reason).toMatch(/^Other hosts can reach.*--accept-risk/);
    const task = testTask({ user: 'root@pam' });
    const attempt = async (watch: () => Promise<void>) =>
      adoptGuests(
        bed.services,
        await planGuestAdoption(bed.services, { node: 'pve1', path }, task.signal),
        task,
        watch,
      );
    await expect(attempt(() => appendFile(image, Buffer.alloc(512)))).rejects.toThrow('is in use');
    expect([usedVmids(bed.services.store).size, await setAside()]).toEqual([0, [disk]]);
    await attempt(async () => {});
    expect(configOf(100).properties.name).toBe('web');
  });

  test('refuses while an old host presents its certificate, but not after it was reinstalled', async () => {
    const [own, other] = await Promise.all(
      ['own', 'other'].map(async (name) => {
        const file = join(root, name);
        const key = ['-newkey', 'ed25519', '-nodes', '-keyout', file];
        const { stdout: cert } = await run('openssl', ['req', '-x509', ...key, '-subj', '/CN=peer']);
        return { cert, key: await readFile(file) };
      }),
    );
    await oldHost({
      'corosync.conf': 'nodelist {\n  node {\n    name: peer\n    ring0_addr: 127.0.0.1\n  }\n}\n',
      'nodes/peer/pve-ssl.pem': own?.cert ?? '',
    });
    const db = await readConfigDb(path, root);
    const server = createServer({ ...own }).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    await expect(assertHostsSilent(db, ['old', 'peer'], port)).rejects.toThrow("'peer' is still running");
    await assertHostsSilent(db, ['old'], port);
    server.setSecureContext({ ...other });
    await assertHostsSilent(db, ['old', 'peer'], port);
  });
});

describe('import of settings', () => {
  const hash = `$5$salt$${'a'.repeat(43)}`;
  const files = {
    'user.cfg': [
      'user:ann@pve:1:0:::::x:\nuser:bob@pve:1:0:Old:::::\nuser:eve@pve:1:0:::::x:\nuser:kim@ad:1:0::::::',
      'group:dev:ann@pve,bob@pve::\ngroup:admins:ann@pve::\npool:web::100,101::\nrole:Ops:VM.Audit:',
      'acl:1:/vms/100:@dev,bob@pve:Ops:\nacl:1:/vms/101:ann@pve:PVEVMAdmin:\n',
    ].join('\n'),
    'priv/shadow.cfg': `ann:${hash}:\nbob:${hash}:\neve:${hash.replace('salt', 'rounds=999999999$salt')}:\n`,
    'priv/tfa.cfg':
      '{"users":{"ann@pve":{"totp":[{"id":"a","description":"","created":1,"entry":"otpauth://totp/a?secret=AA"}]}}}',
    'jobs.cfg':
      'vzdump: daily\n\tschedule 21:00\n\tenabled 1\n\tvmid 100,101\n\tstorage local\n\tscript /x\n\nvzdump: other\n\tschedule daily\n\tvmid 101\n',
  };
  const call = async (verb: string, options = {}) => {
    const response = await bed.call(verb, `${base}/settings`, { path, ...options });
    expect(response).toMatchObject({ status: 200 });
    return response.data as ImportedSetting[];
  };
  const access = () => readUserConfig(bed.services.store);

  beforeEach(async () => {
    path = await writeConfigDb(root, {
      ...files,
      [vmPath]: vm,
      'nodes/old/qemu-server/101.conf': 'name: db\n',
    });
    await addGuest(200, vm);
    await addGuest(101, 'name: mine\n');
    const text = 'user:bob@pve:1:0:New:::::\ngroup:admins:::\nrole:Ops:Sys.Modify:\n';
    await bed.services.store.commit([], [{ path: 'user.cfg', text }]);
  });

  test('does what the plan shows, and nothing when it is repeated', async () => {
    expect(await call('GET')).toEqual(await call('POST'));
    expect((await call('POST')).filter(({ action }) => action === 'create')).toEqual([]);
  });

  test('maps VMIDs, and disables users and jobs', async () => {
    await call('POST');
    expect([...access().acl.keys()]).toEqual(['/vms/200']);
    expect(access().pools.get('web')?.vms).toEqual(new Set([200]));
    expect(access().users.get('ann@pve')?.enable).toBe(false);
    expect(jobs(bed.services.store).map(({ lines }) => Object.fromEntries(lines))).toEqual([
      { schedule: '21:00', enabled: '0', vmid: '200', storage: 'local' },
    ]);
  });

  test('adds to existing objects only with merge, and never overwrites them', async () => {
    await call('POST');
    expect([access().groups.get('admins')?.users.size, access().acl.get('/vms/200')?.users.size]).toEqual([
      0, 0,
    ]);
    expect(access().groups.get('dev')?.users).toEqual(new Set(['ann@pve']));
    await call('POST', { merge: true });
    expect(access().acl.get('/vms/200')?.users.get('bob@pve')).toEqual(new Map([['Ops-imported', true]]));
    expect(access().roles.get('Ops')).toEqual(new Set(['Sys.Modify']));
    expect(access().users.get('bob@pve')?.firstname).toBe('New');
    expect([...readShadow(bed.services.store)]).toEqual([['ann', hash]]);
  });

  test('does not enable a user who would lose a second factor', async () => {
    await call('POST', { only: 'users', 'enable-users': true });
    expect(['ann@pve', 'eve@pve', 'kim@ad'].map((id) => access().users.get(id)?.enable)).toEqual([
      true,
      false,
      undefined,
    ]);
    expect(readTfaConfig(bed.services.store).users['ann@pve']?.totp).toHaveLength(1);
    expect(jobs(bed.services.store)).toEqual([]);
  });
});
