import { describe, expect, it } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { assertNodeFitsVm } from './node-fitness.ts';

const facts: Partial<QemuHost> = {
  accelerator: 'tcg',
  qemuVersion: [7, 2],
  cpuCount: 4,
  memoryTotal: 2 ** 32,
  runDir: '/run/test',
};

async function check(properties: Record<string, string>, refusal?: string): Promise<string[]> {
  const store = new MemoryStore();
  const text = 'gpu\n\tmap node=pve2,path=ffff:ff:1f.7,id=1234:5678\n';
  await store.commit([], [{ path: 'mapping/pci.cfg', text }]);
  const services = { store, settings: { node: 'pve2' } } as never;
  const asked: string[] = [];
  await assertNodeFitsVm(services, 100, properties, facts, async (args) => {
    asked.push(...args);
    return refusal;
  });
  return asked;
}

describe('assertNodeFitsVm', () => {
  it('accepts a VM with the default processor without running QEMU', async () => {
    expect(await check({ cores: '4' })).toEqual([]);
  });

  it.each<[Record<string, string>, string]>([
    [{ cores: '3', sockets: '2' }, 'exceeds the number of CPUs'],
    [{ machine: 'pc-q35-9.0' }, 'requires QEMU 9.0'],
    [{ lock: 'suspended', runningmachine: 'pc-q35-9.0' }, 'requires QEMU 9.0'],
    [{ cpu: 'custom-gone' }, 'does not exist'],
    [{ hostpci0: 'mapping=gpu' }, 'no PCI device'],
    [{ numa: '1', numa0: 'cpus=0,memory=512,hostnodes=999,policy=bind', hugepages: '2' }, 'huge pages'],
  ])('refuses %j', async (properties, reason) => {
    await expect(check(properties)).rejects.toThrow(reason);
  });

  it('accepts a missing device that a hook script may provide', async () => {
    await check({ hostpci0: 'mapping=gpu', hookscript: 'local:snippets/hook.sh' });
  });

  it('lets QEMU decide on KVM and the CPU model', async () => {
    const properties = { kvm: '1', cpu: 'Skylake-Server' };
    expect((await check(properties)).join(' ')).toMatch(/-accel kvm -cpu Skylake-Server,.*enforce/);
    await expect(check(properties, 'no avx512f')).rejects.toThrow('no avx512f');
  });
});
