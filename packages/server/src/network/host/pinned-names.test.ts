import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { applyPins, linkFile, linkFileName, pinnable } from './pinned-names.ts';

test('pins interfaces to their permanent MAC address and skips duplicate addresses', () => {
  const link = (ifname: string, address: string, more = {}) => ({
    ifname,
    address,
    link_type: 'ether',
    ...more,
  });
  const links = [
    link('eno1', '02:00:00:00:00:01'),
    link('eno2', '02:00:00:00:00:01', { permaddr: '02:00:00:00:00:02' }),
    link('eno3', '02:00:00:00:00:03'),
    link('eno4', '02:00:00:00:00:03'),
    link('ib0', '80:00:02:08', { link_type: 'infiniband' }),
  ];
  expect([...pinnable(links)]).toEqual([
    ['eno1', '02:00:00:00:00:01'],
    ['eno2', '02:00:00:00:00:02'],
  ]);
});

describe('applyPins', () => {
  const [first, second] = ['02:00:00:00:00:01', '02:00:00:00:00:02'];
  const rebuild = vi.fn<() => Promise<void>>();
  let etc: string;
  const pin = (pins: Record<string, string>) => applyPins(new Map(Object.entries(pins)), rebuild);
  const files = () => readdirSync(join(etc, 'systemd/network')).sort();

  beforeEach(() => {
    etc = mkdtempSync(join(tmpdir(), 'ryokan-pins-'));
    vi.stubEnv('RYOKAN_ETC', etc);
    rebuild.mockReset();
  });
  afterEach(() => {
    vi.unstubAllEnvs();
    rmSync(etc, { recursive: true });
  });

  test('retries a failed initramfs rebuild until it succeeds', async () => {
    rebuild.mockRejectedValueOnce(new Error('No space left on device'));
    await expect(pin({ eno1: first })).rejects.toThrow('No space');
    await pin({ eno1: first });
    await pin({ eno1: first });
    expect(rebuild).toHaveBeenCalledTimes(2);
  });

  test('removes the former pin of a renamed card and keeps that of an unplugged card', async () => {
    await pin({ eno1: first, eno2: second });
    expect(await pin({ lan0: first })).toEqual(['lan0']);
    expect(files()).toEqual(['50-ryokan-eno2.link', '50-ryokan-lan0.link']);
    expect(rebuild).toHaveBeenCalledTimes(2);
  });

  test('waits for a running rebuild and then rebuilds with the new pins', async () => {
    const events: string[] = [];
    let later: Promise<unknown> | undefined;
    rebuild.mockImplementation(async () => {
      events.push('start');
      later ??= pin({ eno2: second });
      await sleep(200);
      events.push('end');
    });
    await pin({ eno1: first });
    await later;
    expect(events).toEqual(['start', 'end', 'start', 'end']);
  });

  test('pins two cards that have swapped their names', async () => {
    await pin({ lan0: first, lan1: second });
    await pin({ lan0: second, lan1: first });
    expect(['lan0', 'lan1'].map((name) => readFileSync(join(etc, linkFileName(name)), 'utf8'))).toEqual([
      linkFile('lan0', second),
      linkFile('lan1', first),
    ]);
  });

  test('keeps a former pin that the user has edited', async () => {
    await pin({ lan1: first });
    appendFileSync(join(etc, linkFileName('lan1')), 'WakeOnLan=magic\n');
    await pin({ lan0: first });
    expect(files()).toContain('50-ryokan-lan1.link');
  });
});
