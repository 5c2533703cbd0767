/** @module-tag safety */
import { spawn } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { readMembers } from '../../../packages/server/src/cluster/members-document.ts';
import { clusterTls } from '../../../packages/server/src/cluster/pki/cluster-certificates.ts';
import { EtcdClient } from '../../../packages/server/src/config-store/etcd/client.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { readPidFile } from '../../../packages/server/src/host/process/pidfile.ts';
import { signalProcess, waitForExit } from '../../../packages/server/src/host/process/terminate.ts';
import { type ClusterNode, clusterNodes, joinCluster } from '../../support/cluster/cluster.ts';
import { killTaskWhen } from '../../support/cluster/kill-task.ts';
import { projectRoot } from '../../support/node/node.ts';

const waitOptions = { timeout: 40_000, interval: 250 };

interface MembershipStatus {
  readonly state: string;
  readonly behind: readonly string[];
  readonly witness?: { readonly name: string; readonly votes: number; readonly online: number };
}

const membershipStatus = (node: ClusterNode) => node.get<MembershipStatus>('/cluster/config/standing');

interface JoinToken {
  readonly token: string;
  readonly hostname: string;
  readonly fingerprint: string;
}

/** Returns true if etcd on `node` accepts the credentials stored in the data directory `data`. */
async function mayRead(data: string, node: ClusterNode): Promise<boolean> {
  const client = new EtcdClient([`https://${node.address}:2379`], clusterTls(dataPaths(data)));
  try {
    const key = Buffer.from('/ryokan/generation').toString('base64');
    await client.request('/v3/kv/range', { key }, Date.now() + 2000);
    return true;
  } catch {
    return false;
  } finally {
    client.close();
  }
}

describe('cluster membership changes', () => {
  const nodes = clusterNodes(2);
  const [first, second] = nodes as [ClusterNode, ClusterNode];
  const witnessData = mkdtempSync(join(tmpdir(), 'ryokan-witness-'));

  beforeAll(async () => {
    for (const node of nodes) await node.up();
  });
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.stop()));
    for (const name of ['witness', 'etcd']) {
      const running = readPidFile(join(witnessData, 'run', `${name}.pid`));
      if (!running) continue;
      signalProcess(running, 'SIGKILL');
      await waitForExit(running, 10_000);
    }
    rmSync(witnessData, { recursive: true, force: true });
  });

  test('reports conflicts on join, resolves them on request and merges the rest of the config', async () => {
    await first.cli('qm', 'create', '100', '--name', 'first', '--memory', '32');
    await second.cli('qm', 'create', '100', '--name', 'second', '--memory', '32', '--scsi0', 'local:0.01');
    await second.cli('pveum', 'user', 'add', 'bob@pve');
    await first.cli('pvecm', 'create', 'test');
    await expect(joinCluster(second, first)).rejects.toThrow("VMID 100 (second) is in use on node 'pve1'");
    expect((await membershipStatus(second)).state).toBe('alone');
    const { hostname, fingerprint, token } = JSON.parse(
      await first.cli('pvecm', 'token', '--output-format', 'json'),
    ) as JoinToken;
    const login = ['--fingerprint', fingerprint, '--join-token', token];
    await second.cli('pvecm', 'add', hostname, ...login, '--resolve', '1');
    const config = await second.cli('qm', 'config', '101');
    expect(config).toContain('name: second');
    expect(config).toContain('local:101/vm-101-disk-0');
    expect(await first.cli('pveum', 'user', 'list')).toContain('bob@pve');
    await vi.waitFor(async () => expect((await membershipStatus(first)).behind).toEqual([]), waitOptions);
  });

  test('a removed node loses access, reports its removal and can run standalone with its guests', async () => {
    const copy = mkdtempSync(join(tmpdir(), 'ryokan-stolen-'));
    try {
      cpSync(join(second.data, 'pki'), join(copy, 'pki'), { recursive: true });
      expect(await mayRead(copy, first)).toBe(true);
      await first.cli('pvecm', 'delnode', 'pve2');
      expect(await mayRead(copy, first)).toBe(false);
    } finally {
      rmSync(copy, { recursive: true, force: true });
    }
    await vi.waitFor(async () => expect((await membershipStatus(second)).state).toBe('removed'), waitOptions);
    await expect(second.cli('pvecm', 'status')).rejects.toThrow('pvecm leave');
    await expect(second.cli('qm', 'set', '101', '--memory', '64')).rejects.toThrow('was removed');
    await second.cli('pvecm', 'leave');
    expect((await membershipStatus(second)).state).toBe('alone');
    const list = await second.cli('qm', 'list');
    expect(list).toContain('second');
    expect(list).not.toContain('first');
    await second.cli('qm', 'set', '101', '--memory', '64');
  });

  test('lets a removed node rejoin under its old name without reinstalling', async () => {
    await joinCluster(second, first);
    expect(await second.cli('qm', 'config', '101')).toContain('memory: 64');
    await vi.waitFor(async () => expect(await first.cli('pvecm', 'nodes')).toContain('pve2'), waitOptions);
  });

  test('lets a node leave and rejoin immediately, although running processes still have its old certificates', async () => {
    await second.cli('pvecm', 'leave');
    await joinCluster(second, first);
    expect(await second.cli('qm', 'config', '101')).toContain('memory: 64');
    await vi.waitFor(async () => expect((await membershipStatus(first)).behind).toEqual([]), waitOptions);
  });

  test('stays a member if its leave is killed before the cluster has heard of it', async () => {
    await killTaskWhen(
      second,
      ['pvecm', 'leave'],
      second,
      (store) => store.removed !== undefined || !store.isClustered,
    );
    await vi.waitFor(
      async () => expect((await membershipStatus(second)).state).not.toBe('removed'),
      waitOptions,
    );
    // On a loaded machine, the request may have got through.
    const isMember = (await first.cli('pvecm', 'nodes')).includes('pve2');
    expect((await membershipStatus(second)).state).toBe(isMember ? 'member' : 'alone');
    if (!isMember) await joinCluster(second, first);
    await second.cli('qm', 'set', '101', '--onboot', '1');
  });

  test('completes a leave that is killed after the cluster has accepted it', async () => {
    // A node that was removed by the others would drop its HA configuration.
    await second.cli('ha-manager', 'add', 'vm:101', '--state', 'ignored');
    await killTaskWhen(second, ['pvecm', 'leave'], first, (store) => {
      const member = readMembers(store)?.nodes.pve2;
      return !member || member.leaving !== undefined;
    });
    await vi.waitFor(async () => expect((await membershipStatus(second)).state).toBe('alone'), waitOptions);
    expect(await second.cli('qm', 'config', '101')).toContain('onboot: 1');
    expect(await second.cli('ha-manager', 'config')).toContain('vm:101');
    await second.cli('ha-manager', 'remove', 'vm:101');
    await joinCluster(second, first);
    await vi.waitFor(async () => expect((await membershipStatus(first)).behind).toEqual([]), waitOptions);
  });

  test('keeps the quorum while the node with the only vote reboots as announced', async () => {
    await vi.waitFor(
      async () => {
        const output = await first.cli('pvenode', 'leave-ha', 'reboot', '--output-format', 'json');
        expect(JSON.parse(output)).toEqual({ done: 1 });
      },
      { ...waitOptions, timeout: 90_000 },
    );
    await first.kill('daemon');
    await first.kill('etcd');
    await vi.waitFor(() => second.cli('pvesh', 'set', '/cluster/options', '--keyboard', 'de'), waitOptions);
    await first.up();
    await vi.waitFor(() => first.cli('pvesh', 'set', '/cluster/options', '--keyboard', 'fr'), waitOptions);
  });

  test('keeps quorum through a witness when one of two nodes fails', async () => {
    const text = await first.cli('pvecm', 'qdevice', 'setup');
    const [, hostname = '', fingerprint = ''] = /witness (\S+) --fingerprint (\S+)/.exec(text) ?? [];
    const token = /hour:\s+(\S+)/.exec(text)?.[1] ?? '';
    const address = first.address.replace(/\.\d+$/, '.9');
    const args = ['witness', hostname, '--fingerprint', fingerprint, '--join-token', token, '--detach'];
    const witnessArgs = ['--data', witnessData, '--address', address, '--name', 'nas'];
    const child = spawn(join(projectRoot, 'ryokan'), [...args, ...witnessArgs], { stdio: 'inherit' });
    expect(await new Promise((resolve) => child.once('exit', resolve))).toBe(0);
    await vi.waitFor(
      async () => expect((await membershipStatus(first)).witness).toMatchObject({ votes: 1, online: 1 }),
      waitOptions,
    );
    const voters = async () =>
      (await second.get<{ started: number }[]>('/cluster/config/voters')).filter(({ started }) => started)
        .length;
    await vi.waitFor(async () => expect(await voters()).toBe(3), waitOptions);
    await first.kill('daemon');
    await first.kill('etcd');
    await vi.waitFor(() => second.cli('pvesh', 'set', '/cluster/options', '--keyboard', 'ja'), waitOptions);
    await first.up();
  });
});
