import { urlHost } from '@ryokan/api/host-port.ts';
import { run } from '../../host/process/exec.ts';

/**
 * Aborts the TCP connections of all local processes to `address` that match `ports`, a filter of ss(8). Needs
 * CONFIG_INET_DIAG_DESTROY.
 */
export async function abortConnections(address: string, ports: string): Promise<void> {
  const filter = ['dst', urlHost(address), 'and', `( ${ports} )`];
  await run('ss', ['--kill', '--tcp', '--numeric', ...filter], { timeout: 5000 });
}
