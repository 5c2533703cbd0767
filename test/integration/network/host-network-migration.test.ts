/**
 * Migrates a host that netplan configures through systemd-networkd to ifupdown2 and back. systemd-networkd is
 * real, but it runs without systemd.
 *
 * @module-tag safety
 */
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readTrial } from '../../../packages/server/src/network/host/trial/state.ts';
import { confirmNetworkChange, NetworkMachine } from '../../support/network/network-machine.ts';
import { systemctl } from '../../support/network/network-managers.ts';
import type { ApiSession } from '../../support/node/api-session.ts';
import { waitFor } from '../../support/node/wait.ts';

/** The file that netplan generates for systemd-networkd at each boot. */
const unit = `[Match]
Name=eno1

[Network]
Address=198.51.100.10/24
Gateway=198.51.100.1
`;

const path = '/nodes/machine/network';
let machine: NetworkMachine;
let admin: ApiSession;

beforeAll(async () => {
  machine = await NetworkMachine.create({
    interfaces: 'auto lo\niface lo inet loopback\n',
    ports: ['eno1'],
    externalSetup: ['address add 198.51.100.1/24 dev out0'],
    connectGuest: 'true',
    guest: '198.51.100.20/24',
  });
  const { folder } = machine;
  for (const [name, text, mode] of [
    ['bin/systemctl', systemctl, 0o755],
    ['etc/netplan/01-machine.yaml', 'network: {version: 2}\n', 0o600],
    ['etc/enabled-systemd-networkd', '', 0o644],
    ['run/systemd/network/10-netplan-eno1.network', unit, 0o644],
  ] as const) {
    await mkdir(`${folder}/${name.replace(/[^/]*$/, '')}`, { recursive: true });
    await writeFile(`${folder}/${name}`, text, { mode });
  }
  await machine.run('systemctl', 'start', 'systemd-networkd.service');
  await waitFor(() => machine.outside.pings('198.51.100.10'), {
    timeout: 20,
    what: 'the service to configure eno1',
  });
  admin = await machine.startNode();
}, 120_000);
afterAll(async () => {
  admin?.close();
  await machine?.remove();
});

const waitForPhase = (wanted: string) =>
  waitFor(() => readTrial(`${machine.dataDir}/network-trial`)?.phase === wanted, {
    timeout: 40,
    what: () =>
      `the trial to be ${wanted}: ${JSON.stringify(readTrial(`${machine.dataDir}/network-trial`)?.log)}`,
  });
const apply = async (seconds: number) => {
  await admin.call('PUT', path, { 'confirmation-code': 'a-code-of-the-browser', 'revert-after': seconds });
  await waitForPhase('waiting');
  // A newly started service takes a moment to configure the interface.
  await waitFor(() => machine.outside.pings('198.51.100.10'), { timeout: 20, what: 'the network' });
};
const keep = () => confirmNetworkChange(admin);
/** Returns whether systemd-networkd is running and whether it is enabled for the next boot. */
const service = async () => ({
  runs: (await readdir(`${machine.folder}/run/systemd/netif/links`).catch(() => [])).length > 0,
  enabled: (await readdir(`${machine.folder}/etc`)).includes('enabled-systemd-networkd'),
});
const netplan = () => readdir(`${machine.folder}/etc/netplan`);

test('rejects edits before the migration, and reverts to netplan if the migration is not confirmed', async () => {
  await expect(admin.call('PUT', `${path}/eno1`, { type: 'eth', mtu: 1400 })).rejects.toThrow(
    /managed by netplan/,
  );
  await admin.call('POST', `${path}/migration`);
  const { diff } = await admin.get<{ diff: string[] }>(`${path}/pending-change`);
  expect(diff).toEqual(
    expect.arrayContaining([
      '+auto eno1',
      '+iface eno1 inet static',
      '+\taddress 198.51.100.10/24',
      '+\tgateway 198.51.100.1',
    ]),
  );
  // The time includes loading the configuration, which takes several seconds on a busy machine.
  await apply(20);
  expect(await service()).toEqual({ runs: false, enabled: true });
  await waitForPhase('reverted');
  await waitFor(async () => (await service()).runs, { timeout: 10, what: 'the service to run again' });
  expect(await netplan()).toEqual(['01-machine.yaml']);
  expect(await machine.outside.pings('198.51.100.10')).toBe(true);
  expect(await machine.inside.run('ip', 'route')).toContain('default via 198.51.100.1 ');
}, 90_000);

test('hands the host to ifupdown2 once confirmed, and migrates back to netplan on request', async () => {
  await apply(45);
  await keep();
  expect(await service()).toEqual({ runs: false, enabled: false });
  expect(await netplan()).toEqual(['01-machine.yaml.replaced']);
  expect(await readFile(machine.interfaces, 'utf8')).toContain('\taddress 198.51.100.10/24\n');
  await admin.call('PUT', `${path}/eno1`, { type: 'eth', comments: 'ours now' });
  await admin.call('DELETE', path);

  await admin.call('DELETE', `${path}/migration`);
  await apply(45);
  await keep();
  expect(await service()).toEqual({ runs: true, enabled: true });
  expect(await netplan()).toEqual(['01-machine.yaml']);
  expect(await readFile(machine.interfaces, 'utf8')).toBe('auto lo\niface lo inet loopback\n');
  expect(await machine.outside.pings('198.51.100.10')).toBe(true);
}, 90_000);
