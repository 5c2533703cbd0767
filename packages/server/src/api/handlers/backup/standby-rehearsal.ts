/** Rehearsals of standby jobs. */
import { readFile } from 'node:fs/promises';
import {
  standbyRehearsals,
  standbyRehearse,
  standbyScreenshot,
} from '@ryokan/api/methods/backup/standby-rehearsal.ts';
import type { BackupServices } from '../../../backup/core/services.ts';
import { errorCode } from '../../../host/files.ts';
import { assertHasPoint, pointsUntil } from '../../../standby/failover.ts';
import { requireLocalJob, requireStandbyJob } from '../../../standby/job.ts';
import { guestsToRehearse, rehearsalScreenshotPath, rehearse } from '../../../standby/rehearsal.ts';
import { rehearsalsOf } from '../../../standby/rehearsal-reports.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function rehearsalHandlers(table: HandlerTable, services: BackupServices): void {
  const { store, paths, storage } = services;
  table.on(standbyRehearsals, ({ id }) => rehearsalsOf(store, requireStandbyJob(store, id).id));
  table.on(standbyScreenshot, async ({ id, vmid }) => {
    const picture = await readFile(rehearsalScreenshotPath(paths, id, vmid)).catch((error: unknown) => {
      if (errorCode(error) !== 'ENOENT') throw error;
    });
    return picture ? { screenshot: picture.toString('base64') } : {};
  });
  table.onTask(standbyRehearse, {
    check(params) {
      const guests = guestsToRehearse(services, requireLocalJob(services, params.id), params.guests);
      if (params.time !== undefined)
        for (const guest of guests) assertHasPoint(guest, pointsUntil(services, guest, params.time));
      if (params.storage !== undefined) storage.config(params.storage);
    },
    run: (params, task) => rehearse(services, requireLocalJob(services, params.id), params, task),
  });
}
