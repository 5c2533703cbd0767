/**
 * Three nodes of the previous release are upgraded one at a time, and none of their HA guests may restart. Each test
 * builds on the previous ones.
 */
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { LabCluster } from '@ryokan/admin/lab/lab-cluster.ts';
import { migrationOutlook } from '@ryokan/api/methods/migration/outlook.ts';
import { isGuardOutdated, sendGuardRequest } from '@ryokan/server/cluster/fencing/guard.ts';
import { dataPaths } from '@ryokan/server/host/paths.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { newLabFolder } from '../cluster/lab-folder.ts';
import { rootHeaders } from '../cluster/lab-login.ts';
import { testCacheDir } from '../images/asset-cache.ts';
import { writeBusyboxTemplate } from '../images/busybox-template.ts';
import { ApiSession } from '../node/api-session.ts';
import { projectRoot, ryokanProgram } from '../node/node.ts';
import { oldRelease } from '../node/old-release.ts';
import { expectReadableDocuments } from './documents.ts';
import { attachedImage, checksum, Disk, firstImage, newDisk, pidsOf, replicate } from './guests.ts';
import { LabMember } from './lab.ts';

const waitOptions = { timeout: 90_000, interval: 500 };
/** A replicated HA guest, which migrates while the versions are mixed. */
const movingVm = 100;
const container = 200;

export function defineClusterUpgradeTests(commit: string): void {
  const lab = new LabCluster(newLabFolder());
  const nodes = lab.nodes.map((node) => new LabMember(node, projectRoot));
  const [first, second, third] = nodes as [LabMember, LabMember, LabMember];
  const shared = `${lab.folder}-shared`;
  const disk = new Disk(movingVm, 'scsi0');
  const sessions = new Map<LabMember, ApiSession>();
  let pids: number[][];

  function api(node: LabMember): ApiSession {
    const session = sessions.get(node);
    if (!session) throw new Error(`${node.name} has no session`);
    return session;
  }

  /** Each node has one HA guest that stays there. */
  const residentOf = (node: LabMember) => 101 + nodes.indexOf(node);
  const residentPids = () => Promise.all(nodes.map((node) => pidsOf(node, [`qemu/${residentOf(node)}`])));

  /** Waits until HA manages the running VM on `node`, and the node's guard is armed. */
  const waitUntilProtected = (node: LabMember, vmid: number) =>
    vi.waitFor(async () => {
      expect(await api(node).get('/cluster/ha/status/current')).toContainEqual(
        expect.objectContaining({ sid: `vm:${vmid}`, node: node.name, state: 'started' }),
      );
      const status = await api(node).get(`/nodes/${node.name}/qemu/${vmid}/status/current`);
      expect(status).toMatchObject({ status: 'running' });
      expect(status).not.toHaveProperty('lock');
      expect(JSON.parse((await sendGuardRequest(dataPaths(node.data), 'status')) ?? '{}')).toMatchObject({
        phase: 'alive',
      });
    }, waitOptions);

  async function upgrade(node: LabMember): Promise<void> {
    await node.upgrade();
    await vi.waitFor(() => expect(isGuardOutdated(dataPaths(node.data))).toBe(false), waitOptions);
    for (const member of nodes) {
      await vi.waitFor(async () => {
        expect(await api(member).get('/nodes')).toMatchObject(Array(3).fill({ status: 'online' }));
      }, waitOptions);
      await waitUntilProtected(member, residentOf(member));
    }
    expect(await residentPids()).toEqual(pids);
  }

  /** Waits for the finding about versions. An unreachable node would hide it, so such findings are included. */
  const expectVersionFindings = (node: LabMember, expected: readonly object[]) =>
    vi.waitFor(async () => {
      const { findings } = await api(node).call<{ findings: { id: string }[] }>(
        'POST',
        '/cluster/health/refresh',
      );
      expect(findings.filter(({ id }) => /^(version-|node-pve)/.test(id))).toMatchObject(expected);
    }, waitOptions);

  async function createHaVm(node: LabMember, vmid: number, options = {}): Promise<void> {
    await api(node).run('POST', `/nodes/${node.name}/qemu`, { vmid, memory: 32, vga: 'none', ...options });
    await api(node).call('POST', '/cluster/ha/resources', { sid: `vm:${vmid}` });
    await waitUntilProtected(node, vmid);
  }

  beforeAll(async () => {
    const checkout = await oldRelease(testCacheDir(), commit);
    await run(ryokanProgram(checkout), ['lab', 'up', '--data', lab.folder], { timeout: 300_000 });
    const headers = await rootHeaders(first.lab);
    for (const node of nodes) {
      node.checkout = checkout;
      sessions.set(node, new ApiSession(node.lab.url ?? '', headers));
    }
    const cache = join(first.data, 'storage/template/cache');
    await mkdir(cache, { recursive: true });
    await writeBusyboxTemplate(join(cache, 'busybox.tar.gz'));
    await mkdir(shared, { mode: 0o755 });
    await Promise.all([
      ...nodes.map((node) => createHaVm(node, residentOf(node))),
      createHaVm(first, movingVm, { scsi0: newDisk }),
      api(first).run(
        'POST',
        '/nodes/pve1/lxc',
        {
          vmid: container,
          ostemplate: 'local:vztmpl/busybox.tar.gz',
          rootfs: 'local:0.05',
          unprivileged: 1,
          mp0: `${shared},mp=/mnt,shared=1`,
          start: 1,
        },
        120,
      ),
    ]);
    await first.cli('pvesr', 'create-local-job', `${movingVm}-0`, second.name, '--schedule', 'sun 03:00');
    await vi.waitFor(
      async () => expect(await first.cli('pvesr', 'status')).toMatch(/ Yes +\S+ +\d.* OK$/m),
      waitOptions,
    );
    await expectVersionFindings(first, []);
    pids = await residentPids();
  }, 600_000);

  afterAll(async () => {
    for (const session of sessions.values()) session.close();
    await lab.remove();
    await rm(shared, { recursive: true, force: true });
  });

  test('has only documents that the current release can read', () =>
    expectReadableDocuments(first.data, [
      'members',
      'haManagerStatus',
      'haAgentStatus',
      'replicationState',
      'healthLedger',
    ]));

  test('keeps the HA guests running while the first node is upgraded', async () => {
    const before = await pidsOf(first, [`qemu/${movingVm}`]);
    await upgrade(first);
    await waitUntilProtected(first, movingVm);
    expect(await pidsOf(first, [`qemu/${movingVm}`])).toEqual(before);
  });

  describe.each([
    { direction: 'from the new release to the old one', from: first, to: second },
    { direction: 'from the old release to the new one', from: second, to: first },
  ])('$direction', ({ from, to }) => {
    const base = `/nodes/${from.name}`;

    test('reports the different versions', () =>
      expectVersionFindings(from, [
        { id: 'version-ryokan', evidence: expect.stringMatching(/pve1: \S+\+/) },
      ]));

    test('offers the target in the migration dialog of either node', async () => {
      for (const node of [from, to])
        for (const guest of [`qemu/${movingVm}`, `lxc/${container}`]) {
          const outlook = migrationOutlook(await api(node).get(`${base}/${guest}/migrate`));
          expect(outlook.targets, `${guest} through ${node.name}`).toContain(to.name);
        }
    });

    test('excludes a target that lacks a bridge', async () => {
      const vmid = residentOf(from) + 20;
      await api(from).run('POST', `${base}/qemu`, {
        vmid,
        net0: 'virtio,bridge=vmbr0',
        net1: 'virtio,bridge=vmbr77',
      });
      // A target that answers too slowly counts as allowed.
      await vi.waitFor(async () => {
        const { excluded } = migrationOutlook(
          await api(from).get(`${base}/qemu/${vmid}/migrate`, { target: to.name }),
        );
        expect(excluded[to.name]).toMatchObject({ unavailable_bridges: ['vmbr77'] });
      }, waitOptions);
    });

    test('replicates only the changes of a VM', async () => {
      await disk.write(from);
      expect(await replicate(from, movingVm)).toContain('scsi0: sent 64.00 KiB');
      expect(await checksum(firstImage(to, movingVm))).toBe(disk.expectedChecksum);
    });

    test('live-migrates an HA guest', async () => {
      await disk.write(from);
      const options = { target: to.name, online: 1, 'with-local-disks': 1 };
      await api(to).run('POST', `${base}/qemu/${movingVm}/migrate`, options, 120);
      await waitUntilProtected(to, movingVm);
      const tasks = await api(from).get<{ upid: string }[]>(`${base}/tasks`, {
        typefilter: 'qmigrate',
        source: 'all',
      });
      const { exitstatus, log } = await api(to).waitForTask(tasks[0]?.upid ?? '');
      expect(log.join('\n')).toMatch(/\d+ MiB of memory/);
      expect(exitstatus).toBe('OK');
      expect(await checksum(await attachedImage(to, movingVm, 'scsi0'))).toBe(disk.expectedChecksum);
    });

    // The target starts a task on the source and waits for it.
    test('migrates a container with a bulk action of the target', async () => {
      await api(to).run(
        'POST',
        '/cluster/bulk-action/guest/migrate',
        { vms: container, target: to.name, online: 1 },
        120,
      );
      expect(await api(to).get(`/nodes/${to.name}/lxc`)).toMatchObject([
        { vmid: container, status: 'running' },
      ]);
    });
  });

  test.each([second, third])('keeps the HA guests running while $name is upgraded', (node) => upgrade(node));

  test('resolves the finding about versions', () => expectVersionFindings(third, []));

  test('starts a new HA guest, and has restarted none of the others', async () => {
    await createHaVm(third, 110);
    expect(await residentPids()).toEqual(pids);
  });
}
