import { describe, expect, it } from 'vitest';
import { exampleHost } from '../../../../../../../test/fixtures/qemu-command-line/cases.ts';
import { requireQemuConfig } from '../../config.ts';
import { commandLineContext } from '../context.ts';
import { memoryLayout } from './memory.ts';

/** Returns the base memory in MiB and the modules as `size@node`. */
function layout(memory: number, options: Record<string, string> = {}): [number, string[]] {
  const pluggable = { numa: '1', hotplug: 'memory' };
  const config = requireQemuConfig({ ...pluggable, memory: String(memory), ...options }, 100);
  const { baseMemory: baseMib, modules } = memoryLayout(
    commandLineContext(config, exampleHost(config), () => {}),
  );
  return [baseMib, modules.map(({ size, node }) => `${size}@${node}`)];
}

describe('memoryLayout', () => {
  it('uses only base memory when hotplug is unavailable or the VM has just 1 GiB', () => {
    expect(layout(2048, { hotplug: 'disk' })).toEqual([2048, []]);
    expect(layout(2048, { numa: '0' })).toEqual([2048, []]);
    expect(layout(2048, { numa0: 'cpus=0,memory=2048' })).toEqual([2048, []]);
    expect(layout(1024)).toEqual([1024, []]);
  });

  it('uses 512 MiB modules and adds the remainder to base memory', () => {
    expect(layout(2048)).toEqual([1024, ['512@0', '512@0']]);
    expect(layout(2100)).toEqual([1076, ['512@0', '512@0']]);
  });

  it('assigns modules to sockets round-robin', () => {
    expect(layout(2560, { sockets: '2', cores: '1' })).toEqual([1024, ['512@0', '512@1', '512@0']]);
  });

  it('keeps the existing modules unchanged as memory grows', () => {
    let before: string[] = [];
    for (let memory = 1024; memory <= 16384; memory += 512) {
      const [baseMib, modules] = layout(memory);
      expect(modules.slice(0, before.length)).toEqual(before);
      expect(baseMib + modules.reduce((sum, size) => sum + Number.parseInt(size, 10), 0)).toBe(memory);
      before = modules;
    }
  });

  it('doubles the module size after every 32 modules', () => {
    const [, modules] = layout(1024 + 32 * 512 + 2 * 1024);
    expect(modules.slice(31)).toEqual(['512@0', '1024@0', '1024@0']);
  });

  it('stays within the vhost limit of 64 memory regions for very large VMs', () => {
    const [baseMib, modules] = layout(1024 * 1024, { sockets: '2', cores: '1' });
    expect(modules.length).toBeLessThanOrEqual(56);
    // From the 49th module on, each module is twice the size of the module before it.
    expect(modules.slice(46, 51)).toEqual(['1024@0', '1024@1', '2048@0', '4096@1', '8192@0']);
    expect(baseMib).toBeGreaterThan(1024);
  });

  it('gives every NUMA node whole pages with 1 GiB huge pages', () => {
    const large = { hugepages: '1024', sockets: '2', cores: '1' };
    expect(layout(4096, large)).toEqual([2048, ['1024@0', '1024@1']]);
  });
});
