/** Renders metrics as an image with rrdtool(1), using a temporary RRD file. */

import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { writeFileAtomic } from '../host/files.ts';
import { ExecError, run } from '../host/process/exec.ts';
import { frames, type Timeframe } from './series.ts';

export interface GraphRequest {
  /** Points as returned by `Series.read`. */
  readonly points: readonly Readonly<Record<string, number>>[];
  readonly timeframe: Timeframe;
  /** Names of the metrics to plot. Must not be empty. */
  readonly sources: readonly string[];
  /** Output path of the image. An existing file is replaced. */
  readonly file: string;
  /** Directory for temporary files. */
  readonly scratch: string;
}

/** Line colors in the order of the sources. The palette is safe for red-green color blindness. */
const colors = ['0072b2', 'd55e00', '009e73', 'cc79a7', 'e69f00', '56b4e9'];

/**
 * Renders the graph. Rejects with ParameterError for an unknown source, or with RyokanError 'unsupported' if
 * rrdtool is not installed.
 */
export async function drawGraph(request: GraphRequest): Promise<Buffer> {
  const { points, sources } = request;
  if (points.length > 0) {
    const unknown = sources.find((source) => !points.some((point) => Object.hasOwn(point, source)));
    if (unknown !== undefined)
      throw new ParameterError({ ds: msg`[metrics.unknownSource] unknown data source '${unknown}'` });
  }
  const folder = await mkdtemp(join(request.scratch, 'graph-'));
  try {
    const image = await draw(request, folder);
    await writeFileAtomic(request.file, image, { mode: 0o600 });
    return image;
  } catch (error) {
    if (error instanceof ExecError && error.code === -1)
      throw new RyokanError(
        'unsupported',
        msg`[metrics.noRrdtool] graphs require the package rrdtool, which is not installed: apt install rrdtool`,
      );
    throw error;
  } finally {
    await rm(folder, { recursive: true });
  }
}

async function draw({ points, timeframe, sources }: GraphRequest, folder: string): Promise<Buffer> {
  const { step, points: pointCount } = frames[timeframe];
  const now = Math.floor(Date.now() / 1000);
  const database = join(folder, 'data.rrd');
  const image = join(folder, 'graph.png');
  // Timestamps are shifted by one step, because rrdtool labels an interval by its end and `Series` by its
  // start.
  const first = points[0]?.time ?? now;
  await run('rrdtool', [
    ...['create', database, '--start', String(first), '--step', String(step)],
    ...sources.map((_, i) => `DS:d${i}:GAUGE:${step * 2}:U:U`),
    `RRA:AVERAGE:0.5:1:${pointCount + 1}`,
  ]);
  if (points.length > 0) {
    const rows = points.map((point) => [point.time ?? 0, ...sources.map((source) => point[source] ?? 'U')]);
    await run('rrdtool', [
      'update',
      database,
      ...rows.map(([time, ...values]) => [Number(time) + step, ...values].join(':')),
    ]);
  }
  await run('rrdtool', [
    ...['graph', image, '--start', String(now - step * pointCount), '--end', String(now)],
    ...['--width', '800', '--height', '200', '--lower-limit', '0'],
    ...sources.flatMap((source, i) => [
      `DEF:v${i}=${database}:d${i}:AVERAGE`,
      `LINE2:v${i}#${colors[i % colors.length]}:${source}`,
    ]),
  ]);
  return readFile(image);
}
