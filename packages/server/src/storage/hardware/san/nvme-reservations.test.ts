/**
 * The responses are those of nvme-cli 2.13 against the NVMe/TCP target of Linux 7.2, with two hosts.
 *
 * @module-tag safety
 */
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, test, vi } from 'vitest';
import { ExecError } from '../../../host/process/exec.ts';
import * as tools from '../../../host/process/tools.ts';
import { NvmeRegistrant } from './nvme-reservations.ts';
import { usablePathsOf } from './reservations.ts';
import type { SanDevice } from './topology.ts';

afterEach(() => void vi.restoreAllMocks());

const [key, other] = ['0x5259f1e2d3c4b5a7', '0x52590000000000b1'];
const conflict =
  'NVMe status: Reservation Conflict: The command was aborted due to a conflict with a reservation held on the accessed namespace(0x4083)';
const registrant = (rkey: string, index: number) =>
  `regctlext[${index}] :\n  cntlid     : ffff\n  rcsts      : 1\n  rkey       : ${rkey.slice(2)}\n  hostid     : 0000000${index}000040008000000000000000\n`;
const reportOf = (type: number, keys: string[], count = keys.length) =>
  `\nNVME Reservation status:\n\ngen       : 4\nrtype     : ${type}\nregctl    : ${count}\nptpls     : 0\n${keys.map(registrant).join('')}`;

function namespace(report: string, failures: Record<string, string> = {}) {
  vi.spyOn(tools, 'runTool').mockImplementation(async (_tool, [command = '']) => {
    const stderr = failures[command];
    if (stderr) throw new ExecError('nvme', 1, stderr, 'failed');
    return partial({ code: 0, stdout: command === 'resv-report' ? report : '' });
  });
  return new NvmeRegistrant('nvme1n1');
}

test('reads all 64 bits of the keys, the reservation, and whether they survive a power loss', async () => {
  const path = namespace(reportOf(5, [key, other]));
  expect(await path.keys()).toEqual([key, other]);
  expect([await path.reservation(), await path.survivesPowerLoss()]).toEqual(['registrants', false]);
});

test.each([
  ['lists fewer keys than it counts', reportOf(5, [key], 2)],
  ['is empty', ''],
])('does not take a key for removed if the report %s', async (_case, report) => {
  await expect(namespace(report).keys()).rejects.toThrow('incomplete');
});

test.each([
  [true, 'another registrant has acquired the reservation', 5, {}],
  [false, 'this host has lost its key', 5, { 'resv-register': conflict }],
  [false, 'the reservation has another type', 1, {}],
])('reserve returns %s after a conflict if %s', async (expected, _case, type, failures) => {
  const path = namespace(reportOf(type, [key, other]), { 'resv-acquire': conflict, ...failures });
  expect(await path.reserve(key)).toBe(expected);
});

test('does not take another error for a conflict', async () => {
  const path = namespace('', { 'resv-acquire': 'NVMe status: Invalid Command Opcode(0x4001)' });
  await expect(path.preempt(key, other)).rejects.toThrow('Invalid Command Opcode');
});

test('registers a namespace once, however many of its paths work', () => {
  const lunWith = (...states: boolean[]) =>
    partial<SanDevice>({
      device: 'nvme1n1',
      multipath: 'native',
      paths: states.map((isUsable, index) => ({ device: `nvme1c${index}n1`, isUsable, size: 0, unit: '1' })),
    });
  expect(usablePathsOf(lunWith(true, false, true))).toEqual([new NvmeRegistrant('nvme1n1')]);
  expect(usablePathsOf(lunWith(false))).toEqual([]);
});
