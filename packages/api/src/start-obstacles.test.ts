import { expect, test } from 'vitest';
import { startObstacles } from './start-obstacles.ts';

const node = { cpus: 4, memoryMib: 4096, hasBridge: (name: string) => name === 'vmbr0' };

test.each([
  [{ sockets: 2 }, { cores: 3 }, ['config.cpusAboveNode']],
  [{ cores: 4, vcpus: 3 }, { delete: 'cores' }, ['config.vcpusAboveTotal']],
  [{}, { memory: 'current=8192' }, ['config.memoryAboveNode']],
  [{ balloon: 1024 }, { memory: '768' }, ['config.balloonAboveMemory']],
  [{ hostpci0: '01:00,pcie=1', machine: 'q35' }, { machine: 'pc' }, ['config.pcieWithoutQ35']],
  [{}, { net0: 'virtio,bridge=vmbr9', net1: 'virtio,bridge=vmbr0' }, ['config.bridgeNotOnNode']],
  [{}, { cores: 4, vcpus: 4, memory: '4096', balloon: 4096 }, []],
  [{ cores: 64, net0: 'virtio,bridge=vmbr9' }, { name: 'unrelated' }, []],
])('%j changed by %j has the obstacles %j', (config, change, ids) => {
  expect(startObstacles('qemu', config, change, node).map(({ id }) => id)).toEqual(ids);
});

test('reports nothing about a node whose capacity is unknown, or about the limits of a container', () => {
  const change = { cores: 64, memory: 99_999 };
  expect(startObstacles('qemu', {}, { ...change, net0: 'virtio,bridge=x' }, {})).toEqual([]);
  expect(startObstacles('lxc', {}, change, node)).toEqual([]);
});
