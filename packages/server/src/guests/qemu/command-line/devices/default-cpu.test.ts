import { expect, it } from 'vitest';
import { exampleHost } from '../../../../../../../test/fixtures/qemu-command-line/cases.ts';
import { requireQemuConfig } from '../../config.ts';
import { cpuFacts } from '../../qemu-facts.ts';
import { Arguments } from '../arguments.ts';
import { commandLineContext } from '../context.ts';
import { addCpu, defaultKvmCpu } from './cpu.ts';

it.each([
  ['has it', 'flags\t\t: fpu vme de svm\nvmx flags\t: ept\n', false],
  ['lacks it', 'flags\t\t: fpu de svm svme_addr_chk\n', true],
  ['is unknown', '', false],
])('the KVM probe and a default VM agree on vme if the CPU %s', (_title, cpuinfo, isOff) => {
  const facts = cpuFacts(cpuinfo);
  const config = requireQemuConfig({}, 100);
  const args = new Arguments();
  addCpu(
    commandLineContext(config, { ...exampleHost(config), ...facts, accelerator: 'kvm' }, () => {}),
    args,
  );
  expect(args.list).toContain(defaultKvmCpu(facts));
  expect(defaultKvmCpu(facts).includes('vme=off')).toBe(isOff);
});
