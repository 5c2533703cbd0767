import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { withPeerWatch } from './peer-watch.ts';

/** Runs a transfer over the address `data`, which ends after 40 probes unless it is aborted. */
function transfer(responds: (host: string, probes: number) => boolean): Promise<void> {
  let probes = 0;
  return withPeerWatch(
    { name: 'pve2', addresses: ['link0', 'link1'], port: 0 },
    new AbortController().signal,
    async ({ signal, watchAddress }) => {
      watchAddress('data');
      while (probes < 40) await sleep(1, undefined, { signal });
    },
    { intervalMs: 1, responds: async (host) => responds(host, probes++) },
  );
}

test('aborts when the node stops responding', () =>
  expect(transfer(() => false)).rejects.toThrow("node 'pve2' stopped responding"));

test('aborts when only the migration network fails', () =>
  expect(transfer((host, probes) => host !== 'data' || probes === 0)).rejects.toThrow('at data'));

test('continues while one link works and the migration network never answers probes', () =>
  transfer((host) => host === 'link1'));
