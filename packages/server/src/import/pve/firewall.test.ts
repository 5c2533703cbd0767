import { expect, test } from 'vitest';
import { standaloneFirewall } from './firewall.ts';

const cluster = `[OPTIONS]
enable: 1
[ALIASES]
Office 192.0.2.0/24
spare 203.0.113.1
[IPSET admins]
dc/office
!192.0.2.9
[group web]
IN SSH(ACCEPT) -source +admins # maintenance
OUT DROP -dest office
FORWARD DROP
`;
const linesOf = (guest: string, datacenter = cluster) =>
  standaloneFirewall(guest, datacenter).text.split('\n').filter(Boolean);

test("replaces a group with its rules, whose names keep the datacenter's meaning", () => {
  expect(
    linesOf('[ALIASES]\noffice 198.51.100.1\n[RULES]\nIN ACCEPT -source office\nGROUP web -i net1\nIN DROP'),
  ).toEqual([
    '[ALIASES]',
    'office 198.51.100.1',
    'dc-office 192.0.2.0/24',
    '[RULES]',
    'IN ACCEPT -source office',
    'IN SSH(ACCEPT) -i net1 -source +guest/dc-admins # web: maintenance',
    'OUT DROP -i net1 -dest guest/dc-office # web',
    'IN DROP',
    '[IPSET dc-admins]',
    'guest/dc-office',
    '!192.0.2.9',
  ]);
});

test('keeps a disabled group disabled and avoids names that are taken', () => {
  expect(linesOf('[ALIASES]\ndc-office 198.51.100.1\n[RULES]\n|GROUP web')).toContain(
    '|OUT DROP -dest guest/dc2-office # web',
  );
});

test("drops the datacenter's blacklist before all other rules", () => {
  expect(linesOf('[RULES]\nIN ACCEPT', '[IPSET blacklist]\n192.0.2.1')[1]).toBe(
    'IN DROP -source +guest/dc-blacklist',
  );
});

test('warns about unknown names and about rules that had no effect', () => {
  const { notes } = standaloneFirewall(
    '[OPTIONS]\nenable: 1\n[RULES]\nGROUP gone\nIN DROP -source +sdn/lan-all',
    '',
  );
  expect(notes.map(({ message }) => String(message))).toEqual([
    expect.stringContaining('GROUP gone, +sdn/lan-all'),
    expect.stringContaining('no effect at the source'),
  ]);
});
