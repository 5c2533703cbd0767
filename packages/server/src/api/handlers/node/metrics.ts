/** Handlers for guest and node metrics over time, as data points or graphs. */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ParameterError } from '@ryokan/api/errors.ts';
import {
  clusterTrends,
  lxcRrd,
  lxcRrddata,
  nodeRrd,
  nodeRrddata,
  qemuRrd,
  qemuRrddata,
  storageRrd,
  storageRrddata,
} from '@ryokan/api/methods/node/metrics.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { drawGraph } from '../../../metrics/graph.ts';
import type { Timeframe } from '../../../metrics/series.ts';
import { trendOf } from '../../../metrics/trend.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { type HandlerTable, PictureReply } from '../../handler-table.ts';

interface MetricsQuery {
  readonly timeframe: Timeframe;
  readonly cf?: 'AVERAGE' | 'MAX';
}

/** Maximum number of data sources in one graph. More lines would be hard to tell apart. */
const maxSources = 6;

export function metricsHandlers(table: HandlerTable, services: DaemonServices): void {
  const { guests, paths, sampler, settings, store } = services;

  const nodePoints = ({ timeframe, cf }: MetricsQuery) => sampler.nodeSeries.read(timeframe, cf === 'MAX');
  const guestPoints = (kind: 'qemu' | 'lxc', vmid: number, { timeframe, cf }: MetricsQuery) => {
    readGuest(store, kind, settings.node, vmid);
    const { cpus = 1, maxmem = 0, maxdisk = 0 } = guests.get(vmid) ?? {};
    return sampler
      .series(vmid)
      .read(timeframe, cf === 'MAX')
      .map((point) => ({ ...point, cpu: (point.cpu ?? 0) / cpus, maxcpu: cpus, maxmem, maxdisk }));
  };
  const draw = async (
    name: string,
    { timeframe, ds }: MetricsQuery & { readonly ds: string },
    points: readonly Readonly<Record<string, number>>[],
  ) => {
    const sources = [...new Set(splitList(ds))];
    if (sources.length === 0)
      throw new ParameterError({
        ds: msg('metrics.noSource')`specify at least one data source, such as cpu`,
      });
    if (sources.length > maxSources)
      throw new ParameterError({
        ds: msg('metrics.tooManySources')`a graph can show at most ${maxSources} data sources`,
      });
    const folder = join(paths.run, 'graphs');
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    // Reuse one file per object and time frame, so that repeated requests do not accumulate files.
    const file = join(folder, `${name}-${timeframe}.png`);
    const png = await drawGraph({ points, timeframe, sources, file, scratch: folder });
    return new PictureReply(png, file);
  };

  table.on(qemuRrddata, (params) => guestPoints('qemu', params.vmid, params));
  table.on(lxcRrddata, (params) => guestPoints('lxc', params.vmid, params));
  table.on(nodeRrddata, (params) => nodePoints(params));
  table.on(clusterTrends, ({ vmids }, call) =>
    [...new Set(splitList(vmids).map(Number))].flatMap((vmid) => {
      const guest = guests.get(vmid);
      if (!guest || !call.can(`/vms/${vmid}`, ['VM.Audit'])) return [];
      const points = sampler.series(vmid).read('hour');
      const now = Math.floor(Date.now() / 1000);
      return [
        {
          vmid,
          cpu: trendOf(points, 'cpu', guest.cpus, now),
          mem: trendOf(points, 'mem', guest.maxmem, now),
        },
      ];
    }),
  );
  table.on(qemuRrd, (params) =>
    draw(`qemu-${params.vmid}`, params, guestPoints('qemu', params.vmid, params)),
  );
  table.on(lxcRrd, (params) => draw(`lxc-${params.vmid}`, params, guestPoints('lxc', params.vmid, params)));
  const storagePoints = (name: string, { timeframe, cf }: MetricsQuery) => {
    services.storage.config(name);
    return sampler.storage(name).read(timeframe, cf === 'MAX');
  };
  table.on(storageRrddata, (params) => storagePoints(params.storage, params));
  table.on(storageRrd, (params) =>
    draw(`storage-${params.storage}`, params, storagePoints(params.storage, params)),
  );
  table.on(nodeRrd, (params) => draw('node', params, nodePoints(params)));
}
