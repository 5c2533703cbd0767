/** Measures the CPU time that the service checks of 50 idle containers cost the daemon and the programs that it runs. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ticksPerSecond } from '@ryokan/server/host/process/procfs.ts';
import { mapConcurrent } from '@ryokan/server/util/map-concurrent.ts';
import { openContainerLab } from '../../test/support/containers/containers.ts';
import { waitFor } from '../../test/support/node/wait.ts';
import { type BenchContext, type Measured, single } from '../lib/figure.ts';
import { procFile } from '../lib/processes.ts';

const guestCount = 50;
const maxPercent = 2;
/** Each check runs at least once in this time. */
const windowSeconds = 90;

/** Returns the share of one core. Fields 14 to 17 of proc(5) are the CPU times of the process and its reaped children. */
async function cpuPercent(pid: number): Promise<number> {
  const ticks = () => {
    const fields = procFile(pid, 'stat').split(') ').at(-1)?.split(' ') ?? [];
    return fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0);
  };
  const before = ticks();
  await sleep(windowSeconds * 1000);
  return (100 * (ticks() - before)) / ticksPerSecond / windowSeconds;
}

export async function serviceChecks({ note }: BenchContext): Promise<Measured[]> {
  const lab = await openContainerLab('bench', {});
  const forEach = (work: (vmid: number) => Promise<unknown>) =>
    mapConcurrent(guestCount, 4, async (index) => void (await work(100 + index)));
  const areHealthy = async () =>
    (await lab.admin.get<{ service?: string }[]>('/cluster/resources?type=vm')).every(
      ({ service }) => service === 'healthy',
    );
  try {
    const daemon = Number.parseInt(readFileSync(join(lab.node.dataDir, 'run/daemon.pid'), 'utf8'), 10);
    note(`starting ${guestCount} containers`);
    await forEach(async (vmid) => {
      await lab.create(vmid, { rootfs: 'local:0.03', start: 1 });
      await lab.inside(vmid, 'mkdir /www; : >/www/ok; busybox httpd -h /www >/dev/null 2>&1');
    });
    await sleep(30_000);
    const idle = await cpuPercent(daemon);
    const figures: Measured[] = [];
    for (const check of ['http:80/ok', 'command:true']) {
      note(`measuring ${check}`);
      await forEach((vmid) => lab.set(vmid, { check }));
      await waitFor(areHealthy, { timeout: 120, every: 2000, what: 'the first verdicts' });
      const busy = await cpuPercent(daemon);
      figures.push({
        name: `${guestCount} checks '${check}' / no checks`,
        unit: '%',
        ours: single(busy),
        raw: single(idle),
        target: { text: `under ${maxPercent} % of a core on top`, met: busy - idle < maxPercent },
      });
    }
    return figures;
  } finally {
    await lab.close();
  }
}
