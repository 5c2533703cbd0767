import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterAll, afterEach, expect, test, vi } from 'vitest';
import { dataPaths } from '../../host/paths.ts';
import * as exec from '../../host/process/exec.ts';
import { claimPidFile } from '../../host/process/pidfile.ts';
import { Frr } from '../../network/sdn/routing/frr.ts';
import { activatePlan } from '../../network/sdn/runtime/activate.ts';
import { nothingApplied } from '../../network/sdn/runtime/applied.ts';
import type { Services } from '../../node/services.ts';
import { frrFindings } from './status.ts';

const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-frr-')));
afterEach(() => void vi.restoreAllMocks());
afterAll(() => rmSync(paths.root, { recursive: true }));

test('restarts FRR although the packet rules fail to load', async () => {
  vi.spyOn(exec, 'run').mockRejectedValue(new Error('nft failed'));
  const sync = vi.spyOn(Frr.prototype, 'sync').mockResolvedValue();
  const plan = { ...nothingApplied.plan, files: { 'frr.conf': 'router bgp 65000' } };
  await expect(activatePlan(paths, { ...nothingApplied, plan })).rejects.toThrow('nft failed');
  expect(sync).toHaveBeenCalledOnce();
});

test('reports the FRR daemon that runs but does not respond', async () => {
  vi.spyOn(exec, 'run').mockImplementation(async (_program, args) => {
    if (args?.includes('bgpd')) throw new Error('timeout');
    return partial<exec.RunResult>({ code: 0 });
  });
  const findings = () => frrFindings(partial<Services>({ paths }));
  expect(await findings()).toEqual([]);
  mkdirSync(join(paths.run, 'frr'), { recursive: true });
  for (const name of ['zebra', 'bgpd']) claimPidFile(join(paths.run, 'frr', `${name}.pid`));
  expect((await findings()).map(({ evidence }) => String(evidence))).toEqual([`bgpd (PID ${process.pid})`]);
});
