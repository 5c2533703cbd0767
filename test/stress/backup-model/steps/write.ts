/** Writes to the volumes of running and stopped guests. */
import { writeFileSync } from 'node:fs';
import { qmp } from '../../../support/vm/qmp.ts';
import type { Content, Guest } from '../model.ts';
import { blockSize, filled, sizeOf } from '../oracle/disk-content.ts';
import { runTool } from '../oracle/tools.ts';
import { readTree } from '../oracle/tree-content.ts';
import type { Simulation } from '../simulation.ts';
import { changeTree } from './change-tree.ts';
import { pickGuest, type Step } from './step.ts';

/** Writes to the bind mount, but only in the temporary guest of a boot test. */
const rcLocal = 'case $(hostname) in boot-test*) echo booted > /shared/boot-test;; esac\n';

export const write: Step = async (simulation) => {
  const guest = pickGuest(simulation);
  if (!guest) return;
  const keys = Object.keys(guest.volids);
  await writeTo(simulation, guest, simulation.random.chance(0.3) ? keys : [simulation.random.pick(keys)]);
};

export async function writeTo(simulation: Simulation, guest: Guest, keys: readonly string[]): Promise<void> {
  const contents = { ...guest.contents };
  const writeVolume = guest.type === 'qemu' ? writeDisk : writeTree;
  await simulation.perform({
    kind: 'write',
    description: `${keys.join(', ')} of the ${guest.pid ? 'running' : 'stopped'} guest ${guest.vmid}`,
    async run() {
      for (const key of keys) contents[key] = await writeVolume(simulation, guest, key);
      return { status: 'OK' };
    },
    guest: { vmid: guest.vmid, expected: () => ({ ...guest, contents }) },
  });
}

async function writeDisk({ random, environment, volumes }: Simulation, guest: Guest, key: string) {
  let content = guest.contents[key] as Content;
  const blocks = sizeOf(content) / blockSize;
  // In QEMU 7.2, `write -z` in the monitor aborts a VM whose disk has an I/O thread.
  const canWriteZeroes = guest.pid === undefined || !guest.config[key]?.includes('iothread=1');
  const commands = Array.from({ length: 1 + random.below(3) }, () => {
    // Writes of whole chunks with few different bytes let guests share chunks in a datastore.
    const isWholeChunk = random.chance(0.15);
    const first = isWholeChunk ? 1024 * random.below(2) : random.below(blocks);
    const count = isWholeChunk ? 1024 : Math.min(blocks - first, random.pick([1, 3, 16, 300]));
    const byte = random.below(isWholeChunk || random.chance(0.2) ? 3 : 256);
    content = filled(content, first, count, byte);
    return `write -q ${byte === 0 && canWriteZeroes ? '-z' : `-P ${byte}`} ${first * blockSize} ${count * blockSize}`;
  });
  if (guest.pid === undefined) {
    const path = volumes.pathOf(guest.volids[key] ?? '');
    const format = path.endsWith('.qcow2') ? 'qcow2' : 'raw';
    runTool('qemu-io', ['-f', format, ...commands.flatMap((command) => ['-c', command]), path]);
    return content;
  }
  for (const command of [...commands, 'flush']) {
    const output = await qmp(environment.node.guestSocket(guest.vmid, 'qmp'), 'human-monitor-command', {
      'command-line': `qemu-io -d ${key} "${command}"`,
    });
    if (output !== '') throw new Error(`qemu-io ${command}: ${output}`);
  }
  return content;
}

/** The test makes these changes itself, so reading them back gives the expected content. */
function writeTree({ random, volumes }: Simulation, guest: Guest, key: string): Promise<Content> {
  return volumes.withRoot(guest, key, (root) => {
    const before = guest.contents[key] as Content;
    if (key === 'rootfs' && before.size === 0) writeFileSync(`${root}/etc/rc.local`, rcLocal);
    changeTree(root, before, Number(guest.config.unprivileged) !== 1, random);
    return readTree(root);
  });
}
