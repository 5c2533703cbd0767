/** Lets a backup on request follow the job that protects its guest. */

import type { Privilege } from '@ryokan/api/privileges.ts';
import { type BackupOptions, backupOptions } from '@ryokan/api/schema/backup-options.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import type { AccessControl } from '../../access/access-control.ts';
import { readUserConfig } from '../../access/access-documents.ts';
import { poolOf } from '../../access/pools.ts';
import { rootUser } from '../../access/user-config.ts';
import { type Section, sectionValue, sectionValues } from '../../config-store/documents/section-document.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { guestOwner, salvageGuest } from '../../guests/core/guest-store.ts';
import { isForNode, isOn } from '../../storage/core/config/storage-config.ts';
import { isEnabled, jobs } from '../../tasks/jobs/jobs.ts';
import { isDefaultJob } from './default-job.ts';
import { jobSectionType, selectionIn, selectionOf, vmidsIn } from './job-selection.ts';
import type { RunOptions } from './node-defaults.ts';
import { defaultOptions } from './options.ts';
import { defaultStorage } from './run-plan.ts';

type Services = Pick<GuestServices, 'store' | 'storage'> & { readonly access: AccessControl };

/** The options that say how a backup is made, by who may set them. Tests, copies and reports stay with the job. */
const inherited = {
  anyUser: [
    ...['mode', 'compress', 'zstd', 'pigz', 'lockwait', 'stopwait', 'notes-template'],
    ...['exclude-path', 'stdexcludes', 'pbs-change-detection-mode', 'decrypt'],
  ],
  root: ['bwlimit', 'ionice', 'performance', 'fleecing', 'tmpdir', 'script'],
};

export interface GuestJobRequest {
  readonly vmid: number;
  readonly user: string;
  /** Only a job that writes to this storage is followed. */
  readonly storage?: string | undefined;
  /** The backup must hold every file and stay readable, so no exclusion applies, and no script may move or unmount it. */
  readonly isRestorePoint?: boolean;
}

const may = ({ access }: Services, user: string, storage: string, privilege: Privilege): boolean =>
  user === rootUser || access.privileges(user, `/storage/${storage}`).has(privilege);

function chooseJob(services: Services, request: GuestJobRequest) {
  const { vmid, user } = request;
  const usable = jobsOfGuest(services, vmid).filter(
    ({ storage }) =>
      (request.storage ?? storage) === storage && may(services, user, storage, 'Datastore.AllocateSpace'),
  );
  usable.sort((a, b) => Number(isDefaultJob(a.job.id)) - Number(isDefaultJob(b.job.id)));
  // `local` is usually on the disk of the guest.
  return usable.find(({ storage }) => storage !== defaultOptions.storage) ?? usable[0];
}

/** Returns the storage and those settings of the guest's job that `user` may use, or nothing if there is no such job. */
export function guestJobOptions(services: Services, request: GuestJobRequest): BackupOptions {
  const { user, isRestorePoint } = request;
  const chosen = chooseJob(services, request);
  if (!chosen) return {};
  const { job, storage } = chosen;
  const keys = [...inherited.anyUser, ...(user === rootUser ? inherited.root : [])];
  const values = keys.flatMap((key) => {
    const texts = isRestorePoint && ['exclude-path', 'script'].includes(key) ? [] : sectionValues(job, key);
    return texts.length === 0 ? [] : [[key, key === 'exclude-path' ? texts : texts[0]]];
  });
  return requireValid(Type.Object(backupOptions), {
    ...Object.fromEntries(values),
    storage,
    // An additional backup removes none, and the retention of the storage must not refuse it.
    ...(may(services, user, storage, 'Datastore.Allocate') ? { 'prune-backups': 'keep-all=1' } : {}),
  });
}

/** Completes a request with `like-job`. Its own options take precedence. */
export function withGuestJob<Request extends RunOptions>(
  services: Services,
  request: Request,
  user: string,
): Request {
  const [vmid, ...others] = vmidsIn(request.vmid);
  const hasOtherDestination = (request.dumpdir ?? request.pipe) !== undefined;
  // The restore point of an image update already has the options of the job that suit it.
  const followsJob = request['like-job'] || request.series === 'update-image';
  if (!followsJob || vmid === undefined || others.length > 0 || hasOtherDestination) return request;
  const wanted = { vmid, user, storage: request.storage };
  const options = request['like-job'] ? guestJobOptions(services, wanted) : {};
  return { ...options, ...request, followedJob: chooseJob(services, wanted)?.job.id };
}

function jobsOfGuest(services: Services, vmid: number): { job: Section; storage: string }[] {
  const { store } = services;
  const owner = guestOwner(store, vmid);
  if (!owner) return [];
  const { tags } = salvageGuest(store, owner.type, owner.node, vmid).file.properties;
  const guest = { vmid, node: owner.node, tags, pool: poolOf(readUserConfig(store), vmid) };
  const configs = services.storage.configs();
  return jobs(store, jobSectionType).flatMap((job) => {
    if (!isEnabled(job) || isOn(sectionValue(job, 'test-only')) || sectionValue(job, 'dumpdir')) return [];
    const storage = sectionValue(job, 'storage') ?? defaultStorage();
    const isOnNode = configs.some((config) => config.storage === storage && isForNode(config, owner.node));
    return isOnNode && selectionOf(selectionIn(job))(guest) ? [{ job, storage }] : [];
  });
}
