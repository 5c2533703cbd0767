/** Tests that `./ryokan up` sets up the NAT bridge, and rolls back its changes when the start fails. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Lab, openLab } from '../../support/network/network-lab.ts';
import { command, freePort, newData, upArgs, useDataFolders } from '../../support/node/ryokan-command.ts';

useDataFolders();

describe('--with-nat-bridge', () => {
  let lab: Lab;
  let namespacePrefix: string[] = [];
  beforeAll(async () => {
    lab = await openLab();
    namespacePrefix = ['ip', 'netns', 'exec', await lab.addNamespace('host')];
  });
  afterAll(() => lab.close());

  test('creates vmbr0 once, keeps it while the node is down and removes it on request', async () => {
    const data = newData();
    const args = [...(await upArgs(data)), '--detach', '--with-nat-bridge'];
    const first = await command(args, {}, namespacePrefix);
    expect(first.code).toBe(0);
    expect(first.stderr).toContain('NAT bridge vmbr0: guests get addresses of 10.77.0.1/24 by DHCP');
    await command(['down', '--data', data], {}, namespacePrefix);
    const link = await lab.inside('host', 'ip', '-o', 'link', 'show', 'vmbr0');
    expect(
      (await command(['up', '--data', data, '--detach', '--with-nat-bridge'], {}, namespacePrefix)).code,
    ).toBe(0);
    expect(await lab.inside('host', 'ip', '-o', 'link', 'show', 'vmbr0')).toBe(link);
    const removed = await command(['ryokan', 'nat-bridge', 'remove', '--data', data], {}, namespacePrefix);
    expect(removed).toMatchObject({ code: 0 });
    expect(await lab.inside('host', 'ip', '-br', 'link')).not.toContain('vmbr0');
    expect(await lab.inside('host', 'nft', 'list', 'ruleset')).toBe('');
    await command(['down', '--data', data], {}, namespacePrefix);
  });

  test('rolls back the bridge when the start fails', async () => {
    const data = newData();
    const args = [...(await upArgs(data)), '--detach', '--with-nat-bridge'];
    const outcome = await command(args, { RYOKAN_LOG_LEVEL: 'nonsense' }, namespacePrefix);
    expect(outcome.code).toBe(1);
    expect(existsSync(data)).toBe(false);
    expect(await lab.inside('host', 'ip', '-br', 'link')).not.toContain('vmbr0');
    expect(await lab.inside('host', 'nft', 'list', 'ruleset')).toBe('');
  });

  test('leaves an existing host bridge unchanged', async () => {
    await lab.inside('host', 'ip', 'link', 'add', 'vmbr0', 'type', 'bridge');
    const data = newData();
    const outcome = await command(
      [...(await upArgs(data)), '--detach', '--with-nat-bridge'],
      {},
      namespacePrefix,
    );
    expect(outcome.code).toBe(0);
    expect(outcome.stderr).toContain('network interface vmbr0 exists already; guests can use it');
    expect(await lab.inside('host', 'nft', 'list', 'ruleset')).toBe('');
    await command(['down', '--data', data], {}, namespacePrefix);
  });
});

describe('failed start', () => {
  test('reports the cause and removes a newly created data directory', async () => {
    const data = newData();
    const args = [...(await upArgs(data)), '--detach'];
    const { code, stderr, stdout } = await command(args, { RYOKAN_LOG_LEVEL: 'nonsense' });
    expect(code).toBe(1);
    expect(stderr).toContain('the daemon ended with exit code 1 instead of serving; its last lines:');
    expect(stderr).toContain('level:nonsense');
    expect(stdout).toBe('');
    expect(existsSync(data)).toBe(false);
  });

  test('leaves an existing data directory unchanged', async () => {
    const data = newData();
    const args = [...(await upArgs(data)), '--detach'];
    await command(args);
    await command(['down', '--data', data]);
    const settings = readFileSync(join(data, 'node.json'), 'utf8');
    const outcome = await command(['up', '--data', data, '--port', String(await freePort()), '--detach'], {
      RYOKAN_LOG_LEVEL: 'nonsense',
    });
    expect(outcome.code).toBe(1);
    expect(readFileSync(join(data, 'node.json'), 'utf8')).toBe(settings);
    expect(existsSync(join(data, 'config.db'))).toBe(true);
    expect((await command(['status', '--data', data])).code).toBe(3);
    expect((await command(['up', '--data', data, '--detach'])).code).toBe(0);
  });
});
