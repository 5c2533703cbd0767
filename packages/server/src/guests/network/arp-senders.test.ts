import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../host/log.ts';
import * as exec from '../../host/process/exec.ts';
import { arpSenders } from './arp-senders.ts';

test('logs a lasting failure of nft once, and a missing table never', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const log = createLogger('test', 'silent');
  const warn = vi.spyOn(log, 'warn');
  const run = vi.spyOn(exec, 'run');
  let nowMs = performance.now();
  vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const warnings: number[] = [];
  for (const stderr of ['No such file or directory', 'Operation not permitted', 'Operation not permitted']) {
    nowMs += 2000;
    run.mockResolvedValue(partial({ stdout: '', stderr }));
    expect(await arpSenders(log)).toBeUndefined();
    warnings.push(warn.mock.calls.length);
  }
  expect(warnings).toEqual([0, 1, 1]);
});
