import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Watchdog } from '../../host/hardware/watchdog.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices } from '../../node/testing/services.ts';
import type { HaRuntimeServices } from './services.ts';
import { cancelWatchdogTest, concludeWatchdogTest, testWatchdog, watchdogSeconds } from './watchdog-test.ts';

function testbed() {
  const root = mkdtempSync(join(tmpdir(), 'ryokan-watchdog-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const watchdog = { path: join(root, 'absent'), identity: 'iTCO_wdt' } as Watchdog;
  return { paths: dataPaths(root), watchdog, marker: join(root, 'watchdog-test.json') };
}

test('fails if the watchdog cannot be armed, and leaves no marker for a later power failure', async () => {
  const { paths, watchdog, marker } = testbed();
  await expect(testWatchdog(paths, watchdog, { armMs: 600_000 })).rejects.toThrow(
    /failed to arm the watchdog 'iTCO_wdt': \S/,
  );
  expect(existsSync(marker)).toBe(false);
});

test('removes the marker if the armed watchdog does not reset the machine', async () => {
  const { paths, watchdog, marker } = testbed();
  const command = ['sh', '-c', 'while [ -d "$0" ]; do sleep 0.1; done', paths.root];
  await testWatchdog(paths, watchdog, { command, armMs: 0, resetMs: 0 });
  await vi.waitFor(() => expect(existsSync(marker)).toBe(false), { timeout: 60_000 });
});

test('removes the marker if the daemon starts again without a reset', async () => {
  const { paths, marker } = testbed();
  const boot = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
  writeFileSync(marker, JSON.stringify({ identity: 'iTCO_wdt', boot }));
  await concludeWatchdogTest({ paths } as HaRuntimeServices);
  expect(existsSync(marker)).toBe(false);
});

test('measures the time until the reset, and assumes twice the timeout without a measurement', async () => {
  const { paths, watchdog, marker } = testbed();
  writeFileSync(paths.nodeJson, '{"testedWatchdog":"iTCO_wdt"}');
  expect(watchdogSeconds(paths)).toBe(10);
  const command = ['sh', '-c', 'while [ -d "$0" ]; do sleep 0.1; done', paths.root];
  await testWatchdog(paths, watchdog, { command, armMs: 0 });
  const recorded = () => JSON.parse(readFileSync(marker, 'utf8')).seconds;
  await vi.waitFor(() => expect(recorded()).toBeGreaterThan(0.3), { timeout: 60_000 });
  await cancelWatchdogTest(paths);
  writeFileSync(marker, JSON.stringify({ identity: 'iTCO_wdt', boot: 'earlier', seconds: 9.1 }));
  await concludeWatchdogTest(testServices({ paths }));
  expect(watchdogSeconds(paths)).toBe(9);
});
