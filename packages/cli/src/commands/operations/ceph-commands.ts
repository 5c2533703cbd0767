/** Implements the `pveceph` commands whose output is not the plain result of one API call. */

import { readableSize } from '@ryokan/api/display/readable-size.ts';
import { ApiError, exitCode } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { duration, isRecord, machineReadableText, resultText } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';

type Row = Readonly<Record<string, unknown>>;

const recordOf = (value: unknown): Row => (isRecord(value) ? value : {});
const rowsOf = (value: unknown): Row[] => (Array.isArray(value) ? value.filter(isRecord) : []);
const cephPath = (node: string): string => `/nodes/${encodeURIComponent(node)}/ceph`;

async function print({ system, output }: Session, data: unknown, text: () => string): Promise<number> {
  if (!output.quiet) system.out((await machineReadableText(data, output.format)) ?? text());
  return exitCode.ok;
}

const statusCommand: LocalCommand = {
  spec: { words: 'pveceph status', args: [], params: {}, required: [], implied: [] },
  description: "Shows the status of Ceph, like 'ceph status'.",
  paramHelp: {},
  run: async (session) => {
    const name = session.output.format === 'text' ? 'status-text' : 'status';
    const { data } = await session.api.call('GET', `${cephPath(session.localNode)}/${name}`, {});
    return print(session, data, () => printable(String(data)));
  },
};

function summaryLines(summary: Row): string[] {
  const lines = [String(summary.text)];
  for (const { code, severity, text, remedy, muted } of rowsOf(summary.problems))
    lines.push('', `${code} (${muted ? 'muted' : severity}): ${text}`, ...(remedy ? [`  ${remedy}`] : []));
  const { capacity, recovery } = summary;
  if (isRecord(capacity)) {
    const size = (value: unknown) => readableSize(Number(value));
    lines.push('', `Capacity: ${size(capacity.used)} of ${size(capacity.usable)} used`);
    const failure = capacity['worst-failure'];
    if (isRecord(failure)) {
      lines.push(`Worst single failure: ${failure.text}`);
      if (failure.outcome !== 'blocked' && failure.outcome !== 'data-loss')
        lines.push(`Free afterwards: ${size(failure.available)}`);
    }
  }
  if (isRecord(recovery)) {
    const seconds = recovery['seconds-left'];
    const left = typeof seconds === 'number' ? `, about ${duration(seconds)} left` : '';
    lines.push(
      '',
      `Recovery: ${Math.floor(Number(recovery.progress) * 100)} % of the copies are in place${left}`,
    );
  }
  return lines;
}

const summaryCommand: LocalCommand = {
  spec: { words: 'pveceph summary', args: [], params: {}, required: [], implied: [] },
  description:
    "Explains Ceph's health with remedies, and shows its capacity now and after the worst single failure.",
  paramHelp: {},
  run: async (session) => {
    const { data } = await session.api.call('GET', '/cluster/ceph/summary', {});
    return print(session, data, () => printable(`${summaryLines(recordOf(data)).join('\n')}\n`));
  },
};

/** The API reports an error for a device that is not a logical volume, such as a partition. */
async function withVolume(session: Session, osdPath: string, device: Row): Promise<Row> {
  try {
    const { data } = await session.api.call('GET', `${osdPath}/lv-info`, { type: String(device.device) });
    return { ...device, 'lv-info': data };
  } catch (error) {
    if (error instanceof ApiError) return device;
    throw error;
  }
}

function deviceLine({ physical_device, type, 'lv-info': volume }: Row): string {
  const disk = `Disk: ${physical_device}, Type: ${type}`;
  return isRecord(volume)
    ? `${disk}, LV Size: ${volume.lv_size}, LV Creation Time: ${volume.creation_time}`
    : disk;
}

const osdDetailsCommand: LocalCommand = {
  spec: { words: 'pveceph osd details', args: ['osdid'], params: {}, required: ['osdid'], implied: ['node'] },
  inherits: { method: 'ceph.osd.metadata', except: [] },
  description:
    'Shows the addresses, process and devices of an OSD. With --verbose, prints all details as JSON.',
  paramHelp: {},
  run: async (session, parsed) => {
    const id = encodeURIComponent(singleParam(parsed, 'osdid') ?? '');
    const node = singleParam(parsed, 'node') ?? 'localhost';
    const path = `${cephPath(node === 'localhost' ? session.localNode : node)}/osd/${id}`;
    const metadata = recordOf((await session.api.call('GET', `${path}/metadata`, {})).data);
    const devices: Row[] = [];
    for (const device of rowsOf(metadata.devices)) devices.push(await withVolume(session, path, device));
    const details = { ...metadata, devices };
    const deviceLines = Object.fromEntries(
      devices.map((device) => [String(device.device), deviceLine(device)]),
    );
    return print(session, details, () =>
      session.output.verbose
        ? `${JSON.stringify(details, null, 2)}\n`
        : resultText(
            { ...recordOf(metadata.osd), ...deviceLines },
            { kind: 'object' },
            undefined,
            session.output,
          ),
    );
  },
};

export const cephCommands: readonly LocalCommand[] = [statusCommand, summaryCommand, osdDetailsCommand];
