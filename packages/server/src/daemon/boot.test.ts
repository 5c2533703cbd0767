import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { GuestSummary } from '../guests/core/summary.ts';
import { dataPaths } from '../host/paths.ts';
import * as trialState from '../procedures/updates/kernel-trial/state.ts';
import type { Daemon } from './assemble.ts';
import { bootGuests } from './boot.ts';

test('starts the guests once per boot, also if the daemon restarts while it waits for quorum', async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-boot-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  mkdirSync(paths.run);
  let starts = 0;
  const daemon = (waitForQuorum: () => Promise<boolean>) =>
    partial<Daemon>({
      accelerator: { test: async () => ({}) },
      services: {
        paths,
        settings: { node: 'pve1' },
        store: { get: () => undefined, list: () => [] },
        guests: { size: 1, all: () => [].values() },
        quorum: { waitForQuorum },
        tasks: { undosSettled: async () => {}, start: async () => String(starts++) },
      },
    });

  await new Promise<void>((onWaiting) => void bootGuests(daemon(() => new Promise(() => onWaiting()))));
  await bootGuests(daemon(async () => true));
  expect(starts).toBe(1);
  await bootGuests(daemon(async () => true));
  expect(starts).toBe(1);
});

test('starts the other guests once there is quorum, while a guest waits for a second site', async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-boot-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  mkdirSync(paths.run);
  const starts: object[] = [];
  const daemon = partial<Daemon>({
    accelerator: { test: async () => ({}) },
    services: {
      paths,
      settings: { node: 'pve1' },
      store: { get: () => undefined, list: () => [] },
      guests: { size: 1, all: () => [partial<GuestSummary>({ vmid: 100, node: 'pve1' })].values() },
      quorum: { waitForQuorum: async (timeoutMs: number) => timeoutMs === Number.POSITIVE_INFINITY },
      // The report arrives only through a router that needs quorum to start.
      startHold: () => (starts.length < 2 ? 'no report' : undefined),
      tasks: {
        undosSettled: async () => {},
        wait: async () => partial({}),
        start: async (_method: unknown, params: object) => String(starts.push(params)),
      },
    },
  });
  await bootGuests(daemon);
  expect(starts).toEqual([{ node: 'pve1' }, { node: 'pve1' }, { node: 'pve1', vms: '100' }]);
});

test('starts no guest before the trial of a new kernel has ended, with or without quorum', async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-boot-')));
  const events: string[] = [];
  const isOnTrial = vi
    .spyOn(trialState, 'isKernelOnTrial')
    .mockImplementation(() => events.push('trial') < 2);
  onTestFinished(() => {
    isOnTrial.mockRestore();
    rmSync(paths.root, { recursive: true });
  });
  mkdirSync(paths.run);
  const daemon = partial<Daemon>({
    accelerator: { test: async () => ({}) },
    services: {
      paths,
      settings: { node: 'pve1' },
      store: { get: () => undefined, list: () => [] },
      guests: { size: 1, all: () => [].values() },
      quorum: { waitForQuorum: async (timeoutMs: number) => timeoutMs === Number.POSITIVE_INFINITY },
      tasks: { undosSettled: async () => {}, start: async () => String(events.push('start')) },
    },
  });
  await bootGuests(daemon);
  expect(events).toEqual(['trial', 'trial', 'start', 'start']);
});
