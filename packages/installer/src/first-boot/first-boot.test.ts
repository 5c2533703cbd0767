import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Context } from './context.ts';
import { firstBoot } from './first-boot.ts';
import type { ClusterSetup, FirstBootState, NodeSetup } from './state.ts';

const node: NodeSetup = {
  mailto: 'admin@example.com',
  keyboard: 'jp',
  storages: [
    { id: 'local', type: 'dir', options: { content: 'iso,backup' } },
    { id: 'local-lvm', type: 'lvmthin', options: { vgname: 'pve', thinpool: 'data' } },
  ],
};
const secret = { token: 'secret', link: '127.0.0.1' };
const existingCluster: ClusterSetup = {
  action: 'join',
  address: '192.0.2.1',
  fingerprint: 'AB:CD',
  ...secret,
};

/** A node that records the commands that change it. `onChange` may throw. */
function fakeNode(state: FirstBootState, onChange: (command: string) => void = () => {}) {
  const folder = mkdtempSync(join(tmpdir(), 'first-boot-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'state.json');
  writeFileSync(file, JSON.stringify(state));
  const data: Record<string, object[]> = {
    '/access/users': [{ userid: 'admin@pve', comment: 'Created at first start' }],
    '/storage': [{ storage: 'local' }],
    '/cluster/status': [{ type: 'node' }],
    '/cluster/resources': [],
  };
  const commands: string[] = [];
  const notices: (string | undefined)[] = [];
  let nowMs = 0;
  const context: Context = {
    run: async (program, args, options) => {
      if (args[0] === 'get') return { code: 0, stdout: JSON.stringify(data[args[1] ?? '']), stderr: '' };
      const command = [program, ...args, ...(options?.input ? ['<', options.input.trim()] : [])].join(' ');
      commands.push(command);
      onChange(command);
      return { code: 0, stdout: '', stderr: '' };
    },
    call: () => Promise.reject(new Error('no node')),
    log: () => {},
    nowMs: () => nowMs,
    sleep: async (ms) => {
      nowMs += ms;
    },
  };
  const boot = () => firstBoot(context, file, async (notice) => void notices.push(notice));
  return { boot, commands, notices, data, isPending: () => existsSync(file) };
}

const waitForClock = 'chronyc waitsync 120 0 0 1';

const refuse = (prefix: string) => (command: string) => {
  if (command.startsWith(prefix)) throw new Error('refused');
};

describe('first boot', () => {
  it('sets the email address, the keyboard and the storages, and then shows the address', async () => {
    const { boot, commands, notices, isPending } = fakeNode({ node });
    await boot();
    expect(commands).toEqual([
      'pveum realm modify pam --default 1',
      'pveum user delete admin@pve',
      'pveum user modify root@pam --email admin@example.com',
      'pvesh set /cluster/options --keyboard ja',
      'pvesm set local --content iso,backup',
      'pvesm add lvmthin local-lvm --vgname pve --thinpool data',
    ]);
    expect(notices).toEqual([expect.stringContaining('Alerts reach no one')]);
    expect(isPending()).toBe(false);
  });

  it('keeps an admin@pve that a user has created before the setup is repeated', async () => {
    const { boot, commands, data } = fakeNode({ node });
    data['/access/users'] = [{ userid: 'admin@pve' }];
    await boot();
    expect(commands).not.toContain('pveum user delete admin@pve');
  });

  it('reports a storage that cannot be added on the console, and keeps it for the next boot', async () => {
    const { boot, notices, isPending } = fakeNode({ node }, refuse('pvesm add'));
    await expect(boot()).rejects.toThrow('systemctl start ryokan-first-boot');
    expect(notices).toEqual([expect.stringContaining('has failed')]);
    expect(isPending()).toBe(true);
  });

  it('imports the ZFS pool by its GUID', async () => {
    const { boot, commands } = fakeNode({ node: { ...node, zfsPoolGuid: '42' } });
    await boot();
    expect(commands).toContainEqual(expect.stringMatching(/^zpool import .* 42$/));
  });

  it('passes the join token on stdin', async () => {
    const { boot, commands } = fakeNode({ cluster: existingCluster });
    await boot();
    expect(commands).toEqual([
      waitForClock,
      'pvecm add 192.0.2.1 --fingerprint AB:CD --link0 127.0.0.1 --resolve 1 --join-token < secret',
    ]);
  });

  it('does not resolve conflicts once the node has guests', async () => {
    const { boot, commands, data } = fakeNode({ cluster: existingCluster });
    data['/cluster/resources'] = [{ type: 'lxc' }];
    await boot();
    expect(commands).toEqual([waitForClock, expect.not.stringContaining('--resolve')]);
  });

  it('does not join again when the command fails after the node has joined', async () => {
    const { boot, commands, data } = fakeNode({ cluster: existingCluster }, (command) => {
      if (command === waitForClock) return;
      data['/cluster/status'] = [{ type: 'cluster' }, { type: 'node' }, { type: 'node' }];
      throw new Error('connection lost');
    });
    await boot();
    expect(commands).toEqual([waitForClock, expect.stringContaining('pvecm add')]);
  });

  it('joins also if no time server responds', async () => {
    const { boot, commands } = fakeNode({ cluster: existingCluster }, refuse('chronyc'));
    await boot();
    expect(commands).toEqual([waitForClock, expect.stringContaining('pvecm add')]);
  });

  it('gives up a join that keeps failing, and deletes the token', async () => {
    const { boot, commands, isPending } = fakeNode({ cluster: existingCluster }, refuse('pvecm add'));
    await expect(boot()).rejects.toThrow('pvecm add');
    expect(commands.length).toBeGreaterThan(2);
    expect(isPending()).toBe(false);
  });

  it('creates a cluster and reports the nodes that never came online', async () => {
    const cluster = { action: 'create', name: 'home', nodes: 3, handoverPort: 0, waitSeconds: 60 } as const;
    const { boot, commands, data } = fakeNode({ cluster: { ...cluster, ...secret } }, (command) => {
      if (command === waitForClock) return;
      data['/cluster/status'] = [
        { type: 'cluster' },
        ...[1, 0, 0].map((online) => ({ type: 'node', online })),
      ];
    });
    await expect(boot()).rejects.toThrow('only 1 of 3 nodes');
    expect(commands).toEqual([waitForClock, 'pvecm create home --link0 127.0.0.1']);
  });
});
