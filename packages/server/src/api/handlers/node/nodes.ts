/** Query handlers for this node. */

import { existsSync } from 'node:fs';
import { version as kernelVersion, release } from 'node:os';
import {
  nodeAcceleratorSet,
  nodeIndex,
  nodeNatBridgeLeases,
  nodeReviews,
  nodeStatus,
  nodesList,
  nodeVersion,
  nodeWarnings,
} from '@ryokan/api/methods/node/nodes.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { webFingerprintOf } from '../../../certificates/web-certificate.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { usesToReview } from '../../../guests/uses-to-review.ts';
import { runHealthChecks } from '../../../health/run-checks.ts';
import { cpuInfo, loadAverage, uptime } from '../../../host/process/procfs.ts';
import { apiVersion, runningVersion } from '../../../host/version.ts';
import { isBridge } from '../../../network/bridge.ts';
import { natBridge, natLeases } from '../../../network/nat-bridge.ts';
import type { ResourceRow } from '../../../status/resource-row.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { childrenOf } from '../../directory.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { visibleTo } from '../cluster/health.ts';

const nodeStates = ['online', 'offline'] as const;

export function nodeHandlers(table: HandlerTable, services: DaemonServices): void {
  stateHandlers(table, services);
  networkHandlers(table, services);
}

function stateHandlers(table: HandlerTable, services: DaemonServices): void {
  const { resources, sampler, settings } = services;
  table.on(nodesList, (_params, call) => {
    resources.updateNode();
    // After a join or a restart, a member has no row until it has reported its status or timed out.
    const unreported = Object.keys(services.membership.members?.nodes ?? {})
      .map((node): ResourceRow => ({ id: `node/${node}`, type: 'node', node }))
      .filter(({ id }) => !resources.get(id));
    return [...resources.list('node'), ...unreported].map((row) => {
      const { id, node = settings.node, level = '', uptime: up, ...measured } = row;
      const isOwn = node === settings.node;
      const identity = isOwn ? services.certificate : services.membership.members?.nodes[node];
      const fingerprint = webFingerprintOf(services.store, node) ?? identity?.fingerprint;
      const base = {
        id,
        node,
        type: 'node',
        status: nodeStates.find((state) => state === row.status) ?? ('unknown' as const),
        level,
        ssl_fingerprint: fingerprint,
      };
      if (base.status !== 'online' || !call.can(`/nodes/${node}`, ['Sys.Audit'])) return base;
      const { cpu, maxcpu, mem, maxmem, disk, maxdisk } = measured;
      return { ...base, uptime: up, cpu, maxcpu, mem, maxmem, disk, maxdisk };
    });
  });
  table.on(nodeIndex, () => childrenOf(nodeIndex, 'name'));
  table.on(nodeVersion, () => ({ ...apiVersion, 'ui-version': runningVersion }));
  table.on(nodeStatus, async () => {
    const sample = sampler.node();
    const { memory, root } = sample;
    const cpu = cpuInfo();
    const { accelerator, reason } = services.accelerator();
    return {
      cpu: sample.cpu,
      wait: sample.wait,
      idle: 0,
      uptime: Math.floor(uptime()),
      loadavg: loadAverage().map((load) => load.toFixed(2)),
      memory: {
        total: memory.total,
        used: memory.total - memory.available,
        free: memory.free,
        available: memory.available,
      },
      ksm: { shared: memory.ksmShared },
      swap: { total: memory.swapTotal, free: memory.swapFree, used: memory.swapTotal - memory.swapFree },
      rootfs: { total: root.total, free: root.free, avail: root.available, used: root.total - root.free },
      cpuinfo: {
        model: cpu.model,
        vendor: cpu.vendor,
        family: cpu.family,
        cpus: cpu.cpus,
        cores: cpu.cores,
        sockets: cpu.sockets,
        mhz: String(cpu.mhz),
        hvm: accelerator === 'kvm' ? '1' : '0',
        flags: cpu.flags.join(' '),
        user_hz: 100,
      },
      kversion: `Linux ${release()} ${kernelVersion()}`,
      'current-kernel': { sysname: 'Linux', release: release(), version: kernelVersion(), machine: 'x86_64' },
      'boot-info': { mode: existsSync('/sys/firmware/efi') ? ('efi' as const) : ('legacy-bios' as const) },
      pveversion: `pve-manager/${apiVersion.version}/${apiVersion.repoid}`,
      qemuversion: await services.qemuVersion(),
      accelerator: { name: accelerator, ...withTexts({ reason }) },
    };
  });
  table.on(
    nodeAcceleratorSet,
    async ({ accelerator }) => {
      const result = await services.setAccelerator(accelerator);
      return { ...result, reason: String(result.reason) };
    },
    {
      plan: ({ accelerator }) => void skipInDryRun(`runs guests with '${accelerator}' from their next start`),
    },
  );
  table.on(nodeWarnings, async (_params, call) =>
    (await runHealthChecks(services.healthChecks, services.log)).filter(visibleTo(call)),
  );
  table.on(nodeReviews, async () =>
    (await usesToReview(services)).map((review) => ({ ...review, paths: [...review.paths] })),
  );
}

function networkHandlers(table: HandlerTable, services: DaemonServices): void {
  table.on(nodeNatBridgeLeases, () => {
    const bridge = natBridge(services);
    if (!bridge) return { active: 0 as const, leases: [] };
    const leases = natLeases(services).map((lease) => ({
      ip: lease.address,
      mac: lease.mac,
      expires: lease.expires,
      ...(lease.hostname === undefined ? {} : { hostname: lease.hostname }),
    }));
    return {
      iface: bridge.name,
      cidr: `${bridge.address}/${bridge.prefix}`,
      active: isBridge(bridge.name) ? (1 as const) : (0 as const),
      leases,
    };
  });
}
