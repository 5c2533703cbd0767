/** Handler that updates the image of an application container. */

import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { defaultWatchSeconds, lxcUpdateImage } from '@ryokan/api/methods/lxc/lxc-application.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { forgetImageCheck } from '../../../guest-updates/state.ts';
import { expiryMark } from '../../../guests/core/snapshots/marks.ts';
import { imageSource } from '../../../guests/lxc/application/image-settings.ts';
import { containerPermissions } from '../../../guests/lxc/permissions.ts';
import { detectShutdown } from '../../../ha/kept-running.ts';
import { plannedBackup, propertiesOf } from '../../../launch/lxc/image-update/restore-point.ts';
import {
  assertUpdatable,
  resumeImageUpdate,
  type UpdateRequest,
  updateImage,
} from '../../../launch/lxc/image-update/update.ts';
import type { Services } from '../../../node/services.ts';
import { authorizePull, provideImage } from '../../../storage/sources/oci/cache.ts';
import { requireReference } from '../../../storage/sources/oci/pull.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { registryClient } from '../../policy/url-policy.ts';
import { checkBackup } from '../backup/backup-request.ts';
import { withSteps } from '../guests/launch.ts';
import { authorizeTemplate } from './lxc-tasks.ts';

type Params = ParamsOf<typeof lxcUpdateImage>;

/** A new version may convert its data before it serves requests. */
const defaultCheckSeconds = 180;

function wantedImage(services: Services, { vmid, reference, ostemplate }: Params) {
  if (ostemplate !== undefined && reference === undefined) return { template: ostemplate };
  const wanted = reference ?? imageSource(propertiesOf(services, vmid)).reference;
  if (ostemplate === undefined && wanted !== undefined) return { reference: wanted };
  throw new ParameterError({
    reference: msg`[application.imageRequired] specify either an image in a registry or a template (ostemplate)`,
  });
}

async function provideNewImage(
  services: Services,
  params: Params,
  task: TaskContext,
): Promise<Pick<UpdateRequest, 'archive' | 'source'>> {
  const { template, reference } = wantedImage(services, params);
  if (reference === undefined)
    return {
      archive: template.startsWith('/') ? template : await services.storage.path(template),
      source: {},
    };
  const request = { reference, storage: params.storage, refresh: true };
  const pulled = await provideImage(services, request, registryClient(services, task), task);
  task.keep();
  const source = { reference: pulled.reference, digest: pulled.digest };
  return { archive: await services.storage.path(pulled.volid), source };
}

export function lxcImageHandler(table: HandlerTable, services: Services): void {
  table.onTask(lxcUpdateImage, {
    async check(params, call) {
      const { vmid, node } = params;
      const properties = propertiesOf(services, vmid);
      // Replacing the files of a privileged container needs the same privilege as restoring one.
      containerPermissions.authorizeRestore?.(call, properties);
      if (params.resume) return;
      const root = assertUpdatable(services, vmid);
      call.authorize(`/storage/${parseVolumeId(root).storage}`, ['Datastore.AllocateSpace']);
      const wanted = wantedImage(services, params);
      if (wanted.reference === undefined) await authorizeTemplate(services, call, wanted.template);
      else await authorizePull(services, call, requireReference(wanted.reference), params.storage);
      const backup = await plannedBackup(services, vmid, params['backup-storage'], call.user);
      if (backup) await checkBackup(services, { node, ...backup }, call);
      else call.authorize(`/vms/${vmid}`, ['VM.Snapshot']);
    },
    plan: ({ vmid }) =>
      void skipInDryRun(
        `shuts down CT ${vmid}, takes a snapshot or backup, and replaces its root file system`,
      ),
    async run(params, task) {
      const { vmid, wait: waitSeconds = defaultWatchSeconds, 'keep-data': keepsData = true } = params;
      if (params.resume) return resumeImageUpdate(services, vmid, task);
      const hasShutdownBegun = detectShutdown(services.paths);
      const image = await provideNewImage(services, params, task);
      const { digest } = imageSource(propertiesOf(services, vmid));
      // A reference that the user names is always applied, which also gives the container a clean root.
      if (params.reference === undefined && digest !== undefined && digest === image.source.digest)
        return task.log(msg`[application.upToDate] CT ${vmid} already has the newest image with its tag`);
      const request = {
        vmid,
        ...image,
        backupStorage: params['backup-storage'],
        snapshotMark: expiryMark(params.expire),
        waitSeconds,
        checkSeconds: params.wait ?? defaultCheckSeconds,
        keepsData,
        changedFiles: params['changed-files'] ?? 'merge',
        hasShutdownBegun,
      };
      await forgetImageCheck(services.store, vmid);
      await updateImage(services, request, withSteps(table, services, task));
    },
  });
}
