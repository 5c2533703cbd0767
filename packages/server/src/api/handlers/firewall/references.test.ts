import type { Method } from '@ryokan/api/method.ts';
import { clusterFirewall as dc, guestFirewall as guest } from '@ryokan/api/methods/firewall/firewall.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { type RawParams, requireValid } from '@ryokan/api/validate.ts';
import { expect, test } from 'vitest';
import { registerGuest } from '../../../guests/core/guest-store.ts';
import { revertedReferences } from '../../../network/firewall/references/follow.ts';
import { changeSdn } from '../../../network/sdn/config/change.ts';
import { testServices } from '../../../node/testing/services.ts';
import { addressTestbed } from '../../../procedures/sdn/testing/address-testbed.ts';
import { type Call, HandlerTable } from '../../handler-table.ts';
import { firewallHandlers } from './firewall.ts';

const cidr = '198.51.100.64/26';
const vm = (vmid: number) => ({ node: 'pve1', vmid });
const documents = {
  'firewall/cluster.fw': `[ALIASES]\nstudents ${cidr}\n[IPSET bad]\n!Students\n[IPSET blacklist]\n[group web]\nIN DROP -source dc/students\n[group empty]\n`,
  'nodes/pve2/host.fw':
    '[RULES]\nIN DROP -source 192.0.2.1,students -dest students # students\nGROUP empty\n',
  'sdn/firewall/net1.fw': '[RULES]\n|FORWARD DROP -source +dc/bad -dest students\n',
  'firewall/100.fw':
    '[ALIASES]\nstudents 203.0.113.1\n[RULES]\nIN DROP -source students\nIN DROP -source dc/students\n',
  'firewall/101.fw':
    '[ALIASES]\npupils 203.0.113.1\n[RULES]\nIN DROP -source students\nIN DROP -source +bad\n',
};

async function setUp() {
  const { store } = await addressTestbed();
  for (const vmid of [100, 101]) await registerGuest(store, 'qemu', 'pve1', vmid, 'name: web\n', 'root@pam');
  const write = (texts: Record<string, string>) =>
    store.commit(
      [],
      Object.entries(texts).map(([path, text]) => ({ path, text })),
    );
  await write(documents);
  const table = new HandlerTable();
  firewallHandlers(table, testServices({ store }));
  async function call(method: Method, params: RawParams, can: Call['can'] = () => true): Promise<unknown> {
    const entry = table.get(method.id);
    if (entry?.kind !== 'call') throw new Error('no handler');
    return entry.handle(
      requireValid(method.params, params),
      partial<Call>({ user: 'root@pam', remote: 'local', can }),
    );
  }
  return { store, write, call, text: (path: string) => store.get(path)?.text };
}

test("renames a datacenter's alias in all documents in one transaction, and keeps what each name means", async () => {
  const { store, call, text } = await setUp();
  await call(dc.aliases.update, { name: 'students', rename: 'pupils', cidr });
  expect(text('firewall/cluster.fw')).toMatch(/!pupils\n.*-source dc\/pupils\n/s);
  expect(text('nodes/pve2/host.fw')).toContain('-source 192.0.2.1,pupils -dest pupils # students');
  expect(text('sdn/firewall/net1.fw')).toContain('|FORWARD DROP -source +dc/bad -dest pupils');
  expect(text('firewall/100.fw')).toContain('-source students\nIN DROP -source dc/pupils\n');
  expect(text('firewall/101.fw')).toContain('-source dc/pupils\n');
  expect(new Set(Object.keys(documents).map((path) => store.get(path)?.revision)).size).toBe(1);
});

test('renames IP sets and security groups in the rules that use them', async () => {
  const { call, text } = await setUp();
  await call(dc.ipset.create, { name: 'worse', rename: 'bad' });
  await call(dc.groups.create, { group: 'later', rename: 'empty' });
  expect(text('firewall/101.fw')).toContain('+worse');
  expect(text('sdn/firewall/net1.fw')).toContain('+dc/worse');
  expect(text('nodes/pve2/host.fw')).toContain('GROUP later');
  await expect(call(dc.ipset.create, { name: 'other', rename: 'blacklist' })).rejects.toThrow(
    'only under this name',
  );
});

test("keeps a rule on the datacenter's alias when the guest's alias is renamed to the same name", async () => {
  const { call, text } = await setUp();
  await call(guest.aliases.update, { ...vm(101), name: 'pupils', rename: 'students', cidr });
  expect(text('firewall/101.fw')).toContain('-source dc/students\n');
});

test('refuses to remove what is in use, and names only the users that the caller may see', async () => {
  const { call } = await setUp();
  await expect(call(dc.aliases.remove, { name: 'students' }, (path) => path === '/vms/100')).rejects.toThrow(
    "'students' is in use by the firewall: rule 1 of guest 100, rules that you may not view.",
  );
  await expect(call(dc.ipset.remove, { name: 'bad', force: 1 })).rejects.toThrow(
    'rule 1 of guest 101, rule 0 of VNet net1.',
  );
  await expect(call(dc.groups.remove, { group: 'empty' })).rejects.toThrow('rule 1 of node pve2');
  await expect(call(guest.aliases.remove, { ...vm(100), name: 'students' })).rejects.toThrow(
    'rule 0 of guest 100.',
  );
  await call(guest.aliases.remove, { ...vm(101), name: 'pupils' });
});

test('leaves no stale name in a rule that is added while its alias is being renamed', async () => {
  const { call, text } = await setUp();
  await Promise.allSettled([
    call(dc.aliases.update, { name: 'students', rename: 'learners', cidr }),
    call(guest.rules.create, { ...vm(101), type: 'out', action: 'DROP', dest: 'students' }),
  ]);
  expect(text('firewall/101.fw')).not.toContain('students');
});

test('refuses to remove a VNet whose IP set is used outside its own firewall', async () => {
  const { store, write } = await setUp();
  const remove = () =>
    changeSdn(store, { author: 'root@pam' }, (config) => ({ ...config, vnets: [], subnets: [] }));
  await write({
    'firewall/100.fw': '[RULES]\nIN DROP -source +sdn/net1-all\n',
    'sdn/firewall/net1.fw': '[RULES]\nFORWARD DROP -source +sdn/net1-all\n',
  });
  await expect(remove()).rejects.toThrow("'net1' is in use by the firewall: rule 0 of guest 100.");
  await write({ 'firewall/100.fw': '' });
  await remove();
});

test('reverts a chain of renames in the rules of guests when a trial expires', async () => {
  const { store, call } = await setUp();
  const renames = [
    { kind: 'alias', from: 'students', to: 'first' },
    { kind: 'alias', from: 'first', to: 'second' },
  ] as const;
  for (const { from, to } of renames) await call(dc.aliases.update, { name: from, rename: to, cidr });
  const { 'firewall/cluster.fw': _datacenter, ...others } = documents;
  expect(
    Object.fromEntries(revertedReferences(store, renames).map(({ path, text }) => [path, text])),
  ).toEqual(others);
});

test('reports an unknown name in the rules of a stopped guest, and lets the user disable the rule', async () => {
  const { write, call } = await setUp();
  await write({ 'firewall/100.fw': '[RULES]\nIN DROP -source gone\n' });
  expect(await call(guest.rules.list, vm(100))).toMatchObject([
    { errors: { source: "there is no alias 'gone'" } },
  ]);
  expect(await call(guest.status, vm(100))).toMatchObject({
    problems: [expect.stringContaining("no alias 'gone'")],
  });
  await call(guest.rules.update, { ...vm(100), pos: 0, enable: 0 });
  expect(await call(guest.status, vm(100))).toMatchObject({ problems: [] });
});
