/** Tests the code above the drivers. test/journeys/exec.test.ts runs commands in real guests. */
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { partial } from '@ryokan/api/testing/partial.ts';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../host/process/exec.ts';
import { testServices } from '../../node/testing/services.ts';
import { guestDrivers } from '../drivers.ts';
import type { GuestCommand } from './command.ts';
import { putFilesInGuest } from './files.ts';
import { GuestCommandTimeout, runInGuest } from './run.ts';

afterEach(() => vi.restoreAllMocks());

function servicesThatRun(work: (command: GuestCommand) => Promise<number>) {
  const services = testServices();
  vi.spyOn(services.store, 'get').mockReturnValue(partial({ text: 'lxc pve1' }));
  vi.spyOn(guestDrivers.lxc.commands, 'assertReady').mockReturnValue();
  vi.spyOn(guestDrivers.lxc.commands, 'run').mockImplementation((_services, _vmid, command) => work(command));
  return services;
}

test('keeps only the end of a long output', async () => {
  const services = servicesThatRun(async ({ onOutput }) => {
    for (const text of ['one ', 'two ', 'three ', 'four']) await onOutput(Buffer.from(text), 'stdout');
    return 3;
  });
  const result = await runInGuest(services, 100, ['print'], { maxOutputBytes: 6 });
  expect(result).toEqual({ code: 3, stdout: 'e four', stderr: '', isTruncated: true });
});

test('aborts a command that exceeds its timeout', async () => {
  const services = servicesThatRun(({ signal }) =>
    once(signal, 'abort').then(() => Promise.reject(new Error())),
  );
  await expect(runInGuest(services, 100, ['hang'], { timeout: 5 })).rejects.toThrow(GuestCommandTimeout);
});

test('puts files into a new folder, and reports the message of a failure', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ry-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const services = servicesThatRun(async ({ argv: [program = '', ...args], input, onOutput }) => {
    const options = typeof input === 'object' ? { inputFrom: input } : {};
    const { code, stderr } = await run(program, args, { ...options, okCodes: [0, 1] });
    await onOutput(Buffer.from(stderr), 'stderr');
    return code;
  });
  const files = [{ path: '設定/.env', content: 'A=1', mode: 0o600 }];
  await putFilesInGuest(services, 100, join(folder, 'new'), files);
  const path = join(folder, 'new/設定/.env');
  expect([readFileSync(path, 'utf8'), statSync(path).mode & 0o777]).toEqual(['A=1', 0o600]);
  await expect(putFilesInGuest(services, 100, path, files)).rejects.toThrow(
    /could not be written .*File exists/,
  );
});
