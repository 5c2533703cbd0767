import { X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { clusterFiles, dataPaths } from '../host/paths.ts';
import { isFormerMember, wasRemoved } from './former-member.ts';
import { forgetMembers } from './member-changes.ts';
import { authorityDigest, makeIdentity } from './pki/cluster-certificates.ts';
import { assertPoweredOff, assertReplacedMachineOff } from './powered-off.ts';
import * as nodeRequest from './rpc/node-request.ts';

const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-former-')));
const parts = { paths, settings: { node: 'pve3' } };
let member: { address: string; port: number; fingerprint: string };
let close: () => void;

/** Starts a fake peer node that has removed the node whose CA is in `paths`. */
beforeAll(async () => {
  mkdirSync(paths.pki);
  const { authority } = await makeIdentity(paths, 'pve3', ['127.0.0.1']);
  const members = {
    name: 'home',
    version: 2,
    nodes: {},
    removed: { pve3: { authority: authorityDigest(authority), time: 1 } },
  };
  const { cert, key } = clusterFiles(paths);
  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (request, response) => {
    const queriedAuthority = new URL(request.url ?? '', 'https://node').searchParams.get('authority') ?? '';
    response.end(JSON.stringify({ data: isFormerMember(members, queriedAuthority) ? 1 : 0 }));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { fingerprint256 } = new X509Certificate(readFileSync(cert));
  const { port } = server.address() as AddressInfo;
  member = { address: '127.0.0.1', port, fingerprint: fingerprint256 };
  close = () => server.close();
});
afterAll(() => {
  close();
  rmSync(paths.root, { recursive: true, force: true });
});

it('a node that was offline learns from its peers that it was removed', async () => {
  expect(await wasRemoved(parts, { pve1: member })).toBe(true);
});

it('ignores a response from a server with the wrong fingerprint', async () => {
  expect(await wasRemoved(parts, { pve1: { ...member, fingerprint: 'AA:BB' } })).toBe(false);
});

it('falls back to the second link when the first is unreachable', async () => {
  const { address, ...rest } = member;
  const links = { ...rest, address: '127.0.2.99', address1: address };
  expect(await wasRemoved(parts, { pve1: links })).toBe(true);
});

it('a node that rejoined with a new CA is not reported as removed', async () => {
  await makeIdentity(paths, 'pve3', ['127.0.0.1']);
  expect(await wasRemoved(parts, { pve1: member })).toBe(false);
});

it.each([
  ['the removed node', {}, true],
  ['another machine', { fingerprint: 'AA:BB' }, false],
])(
  'checks whether a removed node is still on when %s responds at its address',
  async (_who, change, isOn) => {
    const store = new MemoryStore();
    const nodes = { pve1: { ...member, ...change, leaving: 'removed' } };
    await store.commit([], [{ path: 'cluster.json', text: JSON.stringify({ version: 1, nodes }) }]);
    await forgetMembers(store, ['pve1']);
    for (const isAddressReused of [false, true])
      expect(await assertPoweredOff(store, 'pve1', isAddressReused).catch(String)).toEqual(
        isOn ? expect.stringContaining('responds, so it is not powered off') : undefined,
      );
  },
);

it.each([
  ['refuses a member whose host refuses the connection', 'refused', '192.0.2.1', false, true],
  ['refuses a former member whose host refuses the connection', 'refused', '192.0.2.1', true, true],
  ['refuses a member whose API accepts the connection but hangs', 'open', '192.0.2.1', false, true],
  ['refuses a member whose firewall hides only its API', 'silent', '198.51.100.2', false, true],
  ['accepts a member whose address is silent', 'silent', '192.0.2.1', false, false],
  ['accepts a refused connection at an address of this machine', 'refused', '127.0.0.2', false, false],
] as const)('the power check %s', async (_title, state, address, isFormer, isRefused) => {
  // The request and the probe are both replaced, so nothing is sent.
  const request = vi.spyOn(nodeRequest, 'requestNode').mockRejectedValue(new Error('no response'));
  onTestFinished(() => request.mockRestore());
  const store = new MemoryStore();
  const nodes = { pve1: { ...member, address, leaving: 'removed' } };
  await store.commit([], [{ path: 'cluster.json', text: JSON.stringify({ version: 1, nodes }) }]);
  if (isFormer) await forgetMembers(store, ['pve1']);
  const check = (isReused: boolean) =>
    assertPoweredOff(store, 'pve1', isReused, {
      portState: async () => state,
      respondsBehindFirewall: async (host) => host === '198.51.100.2',
    });
  expect(await check(false).catch(String)).toEqual(
    isRefused ? expect.stringContaining('--address-reused 1') : undefined,
  );
  await check(true);
});

it.each([
  ['refuses to replace a machine on which only Ryokan is stopped', 'refused', '192.0.2.9', true],
  ['replaces a machine that is off', 'silent', '192.0.2.9', false],
  ['replaces a former installation of the same machine', 'open', '192.0.2.1', false],
] as const)('a forced join %s', async (_title, state, applicant, isRefused) => {
  const replaced = { address: '192.0.2.1', address1: '198.51.100.1', port: 8006 };
  const probes = { portState: async () => state, respondsBehindFirewall: async () => false };
  expect(await assertReplacedMachineOff('pve1', replaced, [applicant], probes).catch(String)).toEqual(
    isRefused ? expect.stringContaining('pvecm delnode pve1') : undefined,
  );
});
