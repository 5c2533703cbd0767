/** A stand-in for Proxmox VE: a Ryokan node provides the API and /etc/pve, and pve-ssh.ts the rest. */
import { existsSync } from 'node:fs';
import { mkdtemp, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { scanHostKey } from '../../../packages/server/src/import/pve/ssh.ts';
import { openContainerLab } from '../containers/containers.ts';
import { presentedFingerprint } from '../node/presented-certificate.ts';
import { waitFor } from '../node/wait.ts';
import { startPveSsh } from './pve-ssh.ts';

export type PveStandIn = Awaited<ReturnType<typeof startPveStandIn>>;

/** `name` is the node name and must be unique across tests. */
export async function startPveStandIn(name: string) {
  const configFolder = await mkdtemp('/tmp/rypve-');
  const lab = await openContainerLab(name, { args: ['--config-folder', configFolder] });
  const { node } = lab;
  await waitFor(() => existsSync(join(configFolder, '.members')), { timeout: 60, what: 'the config folder' });
  const ssh = await startPveSsh(configFolder, join(node.dataDir, 'storage'));
  return {
    lab,
    ssh,
    configFolder,
    /** The parameters for connecting the source. */
    settings: {
      type: 'pve' as const,
      server: '127.0.0.1',
      port: node.port,
      username: 'admin@pve',
      password: await node.adminPassword(),
      fingerprint: await presentedFingerprint('127.0.0.1', node.port),
      'ssh-port': ssh.link.port,
      'ssh-key': ssh.key,
      'host-key': await scanHostKey('127.0.0.1', ssh.link.port, new AbortController().signal),
    },
    async stop() {
      await ssh.stop();
      await lab.close().finally(() => node.stop());
      await rmdir(configFolder).catch(() => {});
    },
  };
}
