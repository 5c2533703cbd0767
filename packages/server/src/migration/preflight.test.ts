import { optionTraits } from '@ryokan/api/schema/traits/lookup.ts';
import { expect, it, onTestFinished, vi } from 'vitest';
import { activeFlags } from '../cluster/features.ts';
import { isUsable } from '../placement/fresh-verdicts.ts';
import { neededCpu } from '../placement/qemu/cpu-requirements.ts';
import { bridgesOf } from '../placement/requirements.ts';
import { assertTargetKnowsOptions, assertTargetReadsConfig } from './preflight.ts';

it('lists the bridges of a guest without duplicates', () => {
  const properties = {
    net0: 'virtio=02:00:00:00:00:01,bridge=vmbr0,tag=5',
    net1: 'name=eth1,bridge=vmbr1,type=veth',
    net2: 'virtio=02:00:00:00:00:02,bridge=vmbr0',
    net3: 'virtio=02:00:00:00:00:03',
    name: 'a,bridge=vmbr9',
  };
  expect(bridgesOf(properties)).toEqual(['vmbr0', 'vmbr1']);
});

it('checks the target CPU only for named models under KVM, or for running VMs with host or max', () => {
  const args = (accelerator: string, cpu: string) => ['-accel', accelerator, '-cpu', cpu];
  expect(neededCpu(args('kvm', 'Haswell,enforce=on'), false)).toEqual({
    accelerator: 'kvm',
    cpu: 'Haswell,enforce=on',
  });
  expect(neededCpu(args('kvm', 'host'), true)?.cpu).toBe('host');
  expect(neededCpu(args('kvm', 'host'), false)).toBeUndefined();
  expect(neededCpu(args('tcg,thread=multi', 'Haswell'), true)).toBeUndefined();
  expect(neededCpu(args('tcg,thread=multi', 'max'), true)?.accelerator).toBe('tcg');
});

it('accepts a mapping if its only device on the node is healthy, or if it has several devices there', () => {
  const map = ['node=pve1,id=1234:5678,path=01:00.0', 'node=pve2,id=1234:5678,path=02:00.0'];
  const checks = [{ severity: 'error' }];
  expect(isUsable({ id: 'gpu', map, checks: [] }, 'pve2')).toBe(true);
  expect(isUsable({ id: 'gpu', map, checks }, 'pve2')).toBe(false);
  expect(isUsable({ id: 'gpu', map, checks }, 'pve3')).toBe(false);
  expect(isUsable({ id: 'gpu', map: [...map, map[1] ?? ''], checks }, 'pve2')).toBe(true);
});

it.each([
  ['qemu', 'virtio,later=1'],
  ['lxc', 'name=eth0,later=1'],
] as const)('names the options that the target node cannot read (%s)', (type, net0) => {
  const properties = { net0, cores: 'many', later: '1' };
  expect(() => assertTargetReadsConfig(type, { net0, later: '1' }, 'pve2')).not.toThrow();
  expect(() => assertTargetReadsConfig(type, properties, 'pve2')).toThrow('options: cores.');
});

it('refuses a target that lacks the flag of an option', () => {
  const lookup = vi.spyOn(optionTraits.qemu, 'get');
  onTestFinished(() => lookup.mockRestore());
  lookup.mockImplementation((key) => (key === 'tablet' ? { targetFlag: 'new' } : {}));
  const check = (features: string[]) => () =>
    assertTargetKnowsOptions('qemu', { cores: '2', tablet: '1' }, 'pve2', { features });
  expect(check(['other'])).toThrow('options: tablet.');
  expect(check(['new'])).not.toThrow();
});

it('knows every flag that an option requires of the target', () => {
  const flags = [...optionTraits.qemu.values(), ...optionTraits.lxc.values()].flatMap(
    ({ targetFlag }) => targetFlag ?? [],
  );
  expect(Object.keys(activeFlags)).toEqual(expect.arrayContaining(flags));
});
