/**
 * Calls the API as admin@pve through Debian's package of the Python client proxmoxer. The checks are defined
 * in ../clients/proxmoxer_check.py.
 */
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { projectRoot, type TestNode } from './node.ts';

/** Absolute path of Debian's Python, because another python3 may come first on PATH. */
const python = '/usr/bin/python3';

/** Runs a check from proxmoxer_check.py and returns its result. */
export async function runProxmoxerCheck<T>(node: TestNode, check: string, facts: object = {}): Promise<T> {
  const env: NodeJS.ProcessEnv = { ...process.env, LC_ALL: 'C.UTF-8' };
  // These variables would override verify_ssl=False, and test nodes use self-signed certificates.
  for (const name of ['REQUESTS_CA_BUNDLE', 'SSL_CERT_FILE', 'CURL_CA_BUNDLE']) delete env[name];
  const input = JSON.stringify({
    host: `127.0.0.1:${node.port}`,
    node: node.name,
    user: 'admin@pve',
    password: await node.adminPassword(),
    ...facts,
  });
  const script = join(projectRoot, 'test/integration/clients/proxmoxer_check.py');
  const { stdout } = await run(python, [script, check], { env, input, timeout: 300_000 });
  return JSON.parse(stdout) as T;
}
