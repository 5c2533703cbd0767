/** Loads the routing files of a plan into FRR and WireGuard. It needs no config store. */
import { rmSync } from 'node:fs';
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readDirOrEmpty, readTextIfPresent } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deviceAttribute } from '../../bridge.ts';
import { type NodePlan, wireguardFilePrefix } from '../compiler/plan.ts';
import { Frr } from './frr.ts';

type Files = NodePlan['files'];

const tunnelsIn = (files: Files): string[] =>
  Object.keys(files)
    .filter((name) => name.startsWith(wireguardFilePrefix))
    .map((name) => name.slice(wireguardFilePrefix.length));

/** Throws if a program is missing or FRR rejects the syntax. Changes nothing. */
export async function assertRoutingUsable(paths: DataPaths, files: Files): Promise<void> {
  const config = files['frr.conf'];
  if (config) await new Frr(paths).assertUsable(config);
  if (tunnelsIn(files).length > 0) await runTool('wg', ['--version']);
}

/** Idempotent, and cheap if nothing has changed. Rejects with the first failure, after it has tried everything. */
export async function applyRouting(paths: DataPaths, files: Files): Promise<void> {
  const tunnels = tunnelsIn(files);
  for (const file of readDirOrEmpty(paths.run)) {
    const device = /^wireguard-(.+)\.(conf|new)$/.exec(file)?.[1];
    if (device && !tunnels.includes(device)) rmSync(join(paths.run, file), { force: true });
  }
  const frr = new Frr(paths);
  const config = files['frr.conf'];
  const results = await Promise.allSettled([
    config ? frr.sync(config) : frr.stop(),
    ...tunnels.map((device) => syncTunnel(paths, device, files[wireguardFilePrefix + device] ?? '')),
  ]);
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}

async function syncTunnel(paths: DataPaths, device: string, config: string): Promise<void> {
  const base = join(paths.run, `wireguard-${device}`);
  // A recreated interface has no keys, so a new index or a reboot must change the text.
  const boot = readTextIfPresent('/proc/sys/kernel/random/boot_id')?.trim();
  const text = `# ${boot} ${deviceAttribute(device, 'ifindex')}\n${config}`;
  if (readTextIfPresent(`${base}.conf`) === text) return;
  rmSync(`${base}.conf`, { force: true });
  await writeFile(`${base}.new`, text, { mode: 0o600 });
  // The next call retries a name that does not resolve. wg itself would block for minutes.
  await runTool('wg', ['syncconf', device, `${base}.new`], {
    env: { ...process.env, WG_ENDPOINT_RESOLUTION_RETRIES: '0' },
  });
  await rename(`${base}.new`, `${base}.conf`);
}
