/**
 * Checks that API methods reject references to other users' resources. A restricted user calls every mutating
 * method on that user's own resources. In each call, one option refers to another user's resource (see
 * foreign-values.ts). All calls are dry runs.
 */
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Method } from '../../../packages/api/src/method.ts';
import { type ForeignCase, foreignCases } from '../../support/access/foreign-values.ts';
import { sampleParameters } from '../../support/access/permission-alternatives.ts';
import { writeBusyboxTemplate } from '../../support/images/busybox-template.ts';
import { type ApiSession, logIn } from '../../support/node/api-session.ts';
import { jsonOf, type Parameters, type TestResponse } from '../../support/node/http-client.ts';
import type { TestNode } from '../../support/node/node.ts';

const password = 'a-long-password';

const ownerPermissions: RoleAssignments = [
  ['PVEVMAdmin', ...[200, 201, 202, 203, 210, 211].map((vmid) => `/vms/${vmid}`), '/pool/mine'],
  ['PVEDatastoreAdmin', '/storage/mine'],
  ['PVEPoolAdmin', '/pool/mine'],
  ['PVEMappingAdmin', ...['pci', 'usb', 'dir'].map((kind) => `/mapping/${kind}/mine`)],
  ['PVESDNUser', '/sdn/zones/localnetwork/vmbr8/5'],
  ['PVEUserAdmin', '/access/groups/mine', '/access/realm/pve'],
  ['Fetcher', '/nodes/test1'],
];
const storageAdminPermissions: RoleAssignments = [
  ['PVEDatastoreAdmin', '/storage'],
  ['PVEMappingAdmin', '/mapping'],
];

/** Methods that the test user may not call with any parameters, grouped by who may call them. */
const restrictedMethods: Readonly<Record<string, RegExp>> = {
  'root@pam alone':
    /^(?:(?:lxc|qemu)\.import-config|(?:lxc|qemu)\.arrival(?:\.sent|\.connections)?|storage\.volume(?:Export|Import|Fetch)|backup\.fetch)$/,
  'administrators of the datacenter or the node':
    /^(?:(?:lxc|qemu)\.(?:document\.repair|mount|unmount|unlock|monitor|tunnel)|backup\.(?:job\w*|copy)|(?:snapshot|power|update)Job\.\w+|nodes\.recover-guests|nodes\.port-forwards\.add|cluster\.(?:port-ranges|sdn\.private)\.\w+)$/,
  'administrators of all groups, storages or mappings':
    /^(?:access\.group|storage|cluster\.mapping\.\w+)\.?(?:Create|Update|Delete|create|update|delete|node\.acceptDisk)$/,
};
const isRestricted = ({ id }: Method): boolean =>
  Object.values(restrictedMethods).some((ids) => ids.test(id));

/** Creates the resources that foreign-values.ts refers to. VM 100 must already exist. */
async function createFixtures(node: TestNode, admin: ApiSession): Promise<void> {
  for (const storage of ['mine', 'theirs']) {
    const path = join(node.dataDir, 'storage', storage);
    await admin.call('POST', '/storage', {
      type: 'dir',
      storage,
      path,
      content: 'images,rootdir,iso,vztmpl,snippets,backup,import',
    });
    await mkdir(join(path, 'template/cache'), { recursive: true });
    await writeBusyboxTemplate(join(path, 'template/cache/x.tar.gz'));
    await writeFile(join(path, 'template/iso/x.iso'), Buffer.alloc(64 * 1024));
    await writeFile(join(path, 'snippets/a.yaml'), '#!/bin/sh\n');
    await admin.call('POST', '/pools', { poolid: storage });
    await admin.call('POST', '/access/groups', { groupid: storage });
  }
  await admin.call('POST', '/access/users', { userid: 'member@pve', groups: 'mine' }).catch(() => {});
  await admin.call('PUT', '/access/users/member@pve', { groups: 'mine' });
  await admin.call('POST', '/access/users', { userid: 'stranger@pve', groups: 'theirs' });
  for (const id of ['mine', 'theirs']) {
    const map = [`node=${node.name},path=/srv/${id}`];
    await admin.call('POST', '/cluster/mapping/dir', { id, map });
    const usb = [`node=${node.name},id=1234:5678`];
    await admin.call('POST', '/cluster/mapping/usb', { id, map: usb });
    await admin.call('POST', '/cluster/mapping/pci', {
      id,
      map: [`node=${node.name},path=0000:01:00.0,id=1234:5678`],
    });
  }
  for (const vmid of [200, 202])
    await admin.run('POST', `${node.path}/qemu`, { vmid, memory: 32, scsi1: 'mine:1' });
  for (const vmid of [101, 201, 203]) {
    const storage = vmid === 101 ? 'theirs' : 'mine';
    await admin.run('POST', `${node.path}/lxc`, {
      vmid,
      ostemplate: `${storage}:vztmpl/x.tar.gz`,
      rootfs: `${storage}:0.02`,
      unprivileged: 1,
    });
  }
}

type RoleAssignments = readonly (readonly [role: string, ...paths: string[]])[];

async function createUserSession(
  node: TestNode,
  admin: ApiSession,
  userid: string,
  assignments: RoleAssignments,
): Promise<ApiSession> {
  await admin.call('POST', '/access/users', { userid, password });
  for (const [roles, ...paths] of assignments)
    for (const path of paths) await admin.call('PUT', '/access/acl', { path, roles, users: userid });
  return logIn(node.url, userid, password);
}

const ownSamples = (node: string): Readonly<Record<string, string>> => ({
  node,
  storage: 'mine',
  userid: 'member@pve',
  groupid: 'mine',
  groups: 'mine',
  poolid: 'mine',
  pool: 'mine',
  id: 'mine',
  realm: 'pve',
  tokenid: 'tok',
  snapname: 'current',
  volume: 'iso/x.iso',
  command: 'info version',
  disk: 'scsi1',
  ostemplate: 'mine:vztmpl/x.tar.gz',
  roleid: 'Fetcher',
  privilege: 'VM.Audit',
  path: '/vms/200',
  size: '+1M',
  schedule: 'daily',
  roles: 'PVEVMUser',
  target: 'mine:iso/y.iso',
});

/** Returns the reason if the call was denied for lack of permissions, otherwise undefined. */
function denialReason(response: TestResponse): string | undefined {
  if (response.status === 401 || response.status === 403) return response.reason;
  if (response.status !== 200) return undefined;
  const { data } = jsonOf<{ blocked?: { code: string; message: string }[] } | null>(response);
  return data?.blocked?.find?.(({ code }) => code === 'forbidden' || code === 'unauthenticated')?.message;
}

/**
 * Runs all cases and returns the problems found: foreign values that were accepted and the user's own values
 * that were rejected.
 */
export async function findForeignValueProblems(node: TestNode, admin: ApiSession): Promise<string[]> {
  await createFixtures(node, admin);
  await admin.call('POST', '/access/roles', { roleid: 'Fetcher', privs: 'Sys.AccessNetwork' });
  const owner = await createUserSession(node, admin, 'owner@pve', ownerPermissions);
  const storageAdmin = await createUserSession(node, admin, 'keeper@pve', storageAdminPermissions);
  const samples = ownSamples(node.name);
  const callDryRun = (
    { method, option, asStorageAdmin }: ForeignCase,
    value: string | undefined,
    besides = {},
  ) => {
    const session = asStorageAdmin ? storageAdmin : owner;
    const own = { ...samplesOf(method), ...besides };
    const given = { ...baseParameters[method.id], ...(value === undefined ? {} : { [option]: value }) };
    const { values, body } = sampleParameters(method, { ...samples, ...own, ...given });
    const path = method.path.replace(/\{([^}]+)\}/g, (_all, name: string) => encodeURI(values[name] ?? 'x1'));
    const more = Object.entries(given).filter(([name]) => !method.path.includes(`{${name}}`));
    const params: Parameters = { ...body, ...Object.fromEntries(more), 'dry-run': 1 };
    return session.request(method.verb, path, params).then(denialReason);
  };
  const problems: string[] = [];
  const cases = foreignCases().filter(({ method }) => method.transport === undefined);
  const queue = [...cases];
  const work = async () => {
    for (let testCase = queue.shift(); testCase !== undefined; testCase = queue.shift()) {
      const name = `${testCase.method.id}: ${testCase.option}`;
      const refused = await callDryRun(testCase, testCase.own);
      if (refused !== undefined) {
        if (!isRestricted(testCase.method))
          problems.push(`${name}=${testCase.own ?? ''} is refused: ${refused}`);
        continue;
      }
      for (const value of testCase.foreign)
        if ((await callDryRun(testCase, value, testCase.extraParams)) === undefined)
          problems.push(`${name}=${value} is taken`);
    }
  };
  await Promise.all(Array.from({ length: 8 }, work));
  for (const session of [owner, storageAdmin]) session.close();
  return problems.sort();
}

/** Extra parameters that a method needs in order to reach the check of the option under test. */
const baseParameters: Readonly<Record<string, Parameters>> = {
  'backup.run': { storage: 'mine', vmid: '200' },
  'bulk.suspend': { vms: '200' },
  'lxc.create': { storage: 'mine' },
  'lxc.clone': { full: 1 },
  'pools.provision': { group: 'mine' },
  'qemu.clone': { full: 1 },
  'qemu.suspend': { todisk: 1 },
};

/**
 * Returns sample parameters for a method, such as the VMIDs of the caller's own guests of the matching type
 * and the names of their disks.
 */
function samplesOf({ id }: Method): Readonly<Record<string, string>> {
  if (id === 'lxc.create') return { vmid: '211' };
  if (id === 'qemu.create') return { vmid: '210' };
  if (id === 'storage.content.create') return { vmid: '200', size: '1M', filename: '' };
  if (id === 'storage.create') return { storage: 'fresh', type: 'dir' };
  if (id === 'bulk.migrate' || id === 'nodes.migrateall') return { target: 'pve9' };
  if (['backup.bootTest', 'backup.verify', 'backup.unpackDisk'].includes(id))
    return { volume: 'mine:backup/vzdump-qemu-200-2026_01_31-23_59_59.vma.zst' };
  if (id === 'qemu.migrate') return { vmid: '200', target: 'pve9' };
  if (id === 'lxc.migrate') return { vmid: '201', target: 'pve9' };
  if (id.startsWith('lxc.')) return { vmid: '201', newid: '211', volume: 'rootfs', disk: 'rootfs' };
  return { vmid: '200', newid: '210', idlist: 'scsi1' };
}
