import { expect, test } from 'vitest';
import { run } from './exec.ts';

const options = { timeout: 50, waitsWhileWorking: true };

test.concurrent('lets a busy program exceed its timeout', { timeout: 60_000 }, async () => {
  expect((await run('bash', ['-c', 'while ((SECONDS < 4)); do :; done'], options)).code).toBe(0);
});

test.concurrent('kills a program that only sleeps after its timeout', { timeout: 60_000 }, async () => {
  await expect(run('sleep', ['600'], options)).rejects.toThrow('sleep');
});
