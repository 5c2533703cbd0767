/** Maps a VM's balloon statistics to the field names that API clients expect. */
import type { GuestSummary } from '../../../guests/core/summary.ts';
import type { BalloonFigures, BalloonReport } from '../../../guests/qemu/balloon/figures.ts';

/** Sizes in bytes. */
interface BalloonState {
  readonly balloon_min?: number;
  readonly shares?: number;
  readonly balloon?: number;
  readonly freemem?: number;
  readonly ballooninfo?: Record<string, number>;
}

/** Returns the balloon fields of the VM status. The result is empty for a stopped VM without ballooning. */
export function balloonState(
  guest: GuestSummary | undefined,
  figures: BalloonFigures | undefined,
): BalloonState {
  const limits = guest?.balloon ? { balloon_min: guest.balloon, shares: guest.shares } : {};
  if (!guest || !figures) return limits;
  const { actual, report } = figures;
  return {
    ...limits,
    balloon: actual,
    ...(report ? { freemem: report.free } : {}),
    ballooninfo: { actual, max_mem: guest.maxmem, ...(report ? balloonInfo(report) : {}) },
  };
}

function balloonInfo(report: BalloonReport): Record<string, number> {
  const rest: Record<string, number | undefined> = {
    mem_swapped_in: report.swapIn,
    mem_swapped_out: report.swapOut,
    major_page_faults: report.majorFaults,
    minor_page_faults: report.minorFaults,
  };
  const info: Record<string, number> = {
    total_mem: report.total,
    free_mem: report.free,
    last_update: report.time,
  };
  for (const [name, value] of Object.entries(rest)) if (value !== undefined) info[name] = value;
  return info;
}
