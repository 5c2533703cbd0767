/**
 * Builds an ext4 disk with a real guest agent and its libraries, for use with the tiny test guest. To start
 * the agent, run `mount /dev/sda /disk && sh /disk/start` in the guest. The agent uses the second serial port
 * (`agent: enabled=1,type=isa`), because the shell uses the first. On a freeze request, the agent freezes
 * /disk. The request hangs as long as /tmp/hang exists.
 */
import { chmod, copyFile, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';

const program = '/usr/sbin/qemu-ga';
const loader = 'ld-linux-x86-64.so.2';

/**
 * Run the agent from a copy in memory. While the disk is frozen, the first read of any of the agent's files
 * would block.
 */
const start = `cp -r /disk/agent /tmp/agent
mkdir -p /var/run
/tmp/agent/${loader} --library-path /tmp/agent /tmp/agent/qemu-ga -d -m isa-serial -p /dev/ttyS1 \\
  -t /tmp -f /tmp/agent.pid -F/tmp/agent/hook
`;
const hook = `#!/bin/sh
while [ "$1" = freeze ] && [ -e /tmp/hang ]; do sleep 1; done
exit 0
`;

/** Writes a 64 MiB raw image to `path`. */
export async function writeAgentDisk(path: string): Promise<void> {
  const tree = await mkdtemp(join(tmpdir(), 'agent-disk-'));
  try {
    const agent = join(tree, 'agent');
    await mkdir(agent);
    const { stdout } = await run('ldd', [program]);
    for (const [library] of stdout.matchAll(/\/\S+\.so\S*/g)) {
      await copyFile(library, join(agent, basename(library)));
    }
    await copyFile(program, join(agent, 'qemu-ga'));
    await writeFile(join(agent, 'hook'), hook);
    await chmod(join(agent, 'hook'), 0o755);
    await writeFile(join(tree, 'start'), start);
    await run('mke2fs', ['-q', '-t', 'ext4', '-d', tree, path, '64M']);
  } finally {
    await rm(tree, { recursive: true, force: true });
  }
}
