import { msg } from '@ryokan/api/text.ts';
import { expect, test } from 'vitest';
import type { PlannedConsequence } from '../../config-store/dry-run.ts';
import { visibleConsequences } from './visible.ts';

const broken = (vmid: number): PlannedConsequence => ({
  action: 'break',
  kind: 'guest',
  id: String(vmid),
  vmid,
});
const viewer = (ownVmid?: number) => ({
  can: (path: string) => path === '/vms/100',
  ownVmid,
  seesRulesOn: () => false,
  guestName: (vmid: number) => `VM ${vmid}`,
});

test('names the guests that the caller sees or addresses, and counts the others once', () => {
  const report = visibleConsequences([100, 101, 102, 102].map(broken), viewer(101));
  expect(report.consequences.map(({ name }) => name)).toEqual(['VM 100', 'VM 101']);
  expect(report.unnamed).toEqual({ break: 1 });
});

test('hides an object whose own privilege is missing, even if its guest is visible', () => {
  const visibleWith = { path: '/', privileges: ['Sys.Audit' as const] };
  expect(visibleConsequences([{ ...broken(100), visibleWith }], viewer(100)).consequences).toEqual([]);
});

test('sends the message ID of a detail', () => {
  const detail = msg`[storage.missing] storage '${'a'}' does not exist`;
  const [item] = visibleConsequences([{ ...broken(100), detail }], viewer()).consequences;
  expect(item?.texts?.detail).toMatchObject({ id: 'storage.missing', values: ['a'] });
});
