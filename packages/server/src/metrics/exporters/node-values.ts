/** Reads the values that a node reports about itself. */
import { existsSync, readFileSync, statfsSync } from 'node:fs';
import { loadAverage, type Traffic, uptime } from '../../host/process/procfs.ts';
import type { NodeSample } from '../sampler.ts';
import type { Values } from './snapshot.ts';

export function nodeValues(sample: NodeSample, cpus: number, traffic: ReadonlyMap<string, Traffic>): Values {
  const [avg1, avg5, avg15] = loadAverage();
  const { memory } = sample;
  const nics = [...traffic].map(([name, { received, sent }]) => {
    const isPhysical = !/^(?:tap|veth)\d/.test(name) && existsSync(`/sys/class/net/${name}/device`);
    return [name, { receive: received, transmit: sent, type: isPhysical ? 'physical' : 'virtual' }];
  });
  return {
    uptime: Math.floor(uptime()),
    cpustat: { ...cpuTicks(), cpu: sample.cpu, wait: sample.wait, cpus, avg1, avg5, avg15 },
    memory: {
      memtotal: memory.total,
      memfree: memory.free,
      memavailable: memory.available,
      memused: memory.total - memory.available,
      memshared: memory.ksmShared,
      swaptotal: memory.swapTotal,
      swapfree: memory.swapFree,
      swapused: memory.swapTotal - memory.swapFree,
      arcsize: memory.arcSize,
    },
    blockstat: rootFileSystem(),
    nics: Object.fromEntries(nics),
  };
}

/** The columns of the first line of /proc/stat. */
const cpuColumns = 'user nice system idle iowait irq softirq steal guest guest_nice'.split(' ');

function cpuTicks(): Values {
  const ticks = (readFileSync('/proc/stat', 'utf8').split('\n', 1)[0] ?? '')
    .split(/\s+/)
    .slice(1)
    .map(Number);
  const [, , , idle = 0, iowait = 0] = ticks;
  // Guest times are already included in user and nice.
  const total = ticks.slice(0, 8).reduce((sum, value) => sum + value, 0);
  const columns = Object.fromEntries(cpuColumns.map((name, index) => [name, ticks[index]]));
  return { ...columns, total, used: total - idle - iowait };
}

/** Despite their names, the block counts are in bytes. `per` and `fper` are percentages of space and inodes. */
function rootFileSystem(): Values {
  const { bsize, blocks, bfree, bavail, files, ffree } = statfsSync('/');
  const used = blocks - bfree;
  return {
    blocks: blocks * bsize,
    bfree: bfree * bsize,
    bavail: bavail * bsize,
    used: used * bsize,
    per: Math.round((100 * used) / (used + bavail)),
    files,
    ffree,
    favail: ffree,
    fused: files - ffree,
    fper: Math.round((100 * (files - ffree)) / files),
  };
}
