/** Prepares a guest in ACPI sleep (S3) for a shutdown request, which it would not notice while it sleeps. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { QmpClient } from '../qmp/client.ts';

/** An estimate. A guest may ignore the power button while it resumes, and QEMU cannot tell when it is done. */
const defaultResumeTimeMs = 10_000;

export async function wakeFromSleep(
  qmp: Pick<QmpClient, 'execute'>,
  status: string,
  resumeTimeMs = defaultResumeTimeMs,
): Promise<void> {
  if (status !== 'suspended') return;
  await qmp.execute('system_wakeup');
  await sleep(resumeTimeMs);
}
