/** Runs one dnsmasq for each zone with DHCP, and restarts it only when its configuration changes. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { readDirOrEmpty, readTextIfPresent, writeFileAtomic } from '../../../host/files.ts';
import type { DataPaths } from '../../../host/paths.ts';
import { deviceAttribute } from '../../bridge.ts';
import { type DhcpProcess, startDhcp, stopDhcp } from '../../dhcp-server.ts';
import { compileDnsmasq } from '../compiler/dnsmasq.ts';
import type { DhcpReservation, NodePlan } from '../compiler/plan.ts';
import { isRouted } from '../compiler/ruleset.ts';

function serverOf(paths: DataPaths, zone: string): DhcpProcess & { readonly configFile: string } {
  const name = `dnsmasq-zone-${zone}`;
  const configFile = join(paths.run, `${name}.conf`);
  return {
    name: zone,
    configFile,
    pidFile: join(paths.run, `${name}.pid`),
    logFile: join(paths.log, `${name}.log`),
    options: [`--conf-file=${configFile}`],
  };
}

const servedVnets = (plan: NodePlan) => plan.vnets.filter((vnet) => vnet.dhcp && isRouted(vnet));

/** Rejects with the first failure, after it has tried all zones. */
export async function syncDhcpServers(
  paths: DataPaths,
  plan: NodePlan,
  reservationsOf: (zone: string) => readonly DhcpReservation[],
): Promise<void> {
  const zones = new Set(servedVnets(plan).map(({ zone }) => zone));
  for (const file of readDirOrEmpty(paths.run)) {
    const zone = /^dnsmasq-zone-(\w+)\.conf$/.exec(file)?.[1];
    if (zone === undefined || zones.has(zone)) continue;
    const server = serverOf(paths, zone);
    await stopDhcp(server);
    for (const path of [server.pidFile, server.logFile, server.configFile]) rmSync(path, { force: true });
  }
  const results = await Promise.allSettled(
    [...zones].map(async (zone) => {
      const server = serverOf(paths, zone);
      const vnets = servedVnets(plan).filter((vnet) => vnet.zone === zone);
      // dnsmasq does not listen on a bridge that was recreated, so a new index must change the text.
      const indexes = vnets.map(({ name }) => `# ${name}: ${deviceAttribute(name, 'ifindex')}\n`);
      const text = indexes.join('') + compileDnsmasq(vnets, reservationsOf(zone));
      if (text !== readTextIfPresent(server.configFile)) {
        await stopDhcp(server);
        await writeFileAtomic(server.configFile, text);
      }
      await startDhcp(server);
    }),
  );
  for (const result of results) if (result.status === 'rejected') throw result.reason;
}
