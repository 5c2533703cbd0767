/** Handler for building a cloud image from the apt mirror. */
import { imageBuild } from '@ryokan/api/methods/guests/image-build.ts';
import { buildImage, planImageBuild } from '../../../launch/images/build.ts';
import type { Services } from '../../../node/services.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { callOf, withSteps } from './launch.ts';

export function imageBuildHandlers(table: HandlerTable, services: Services): void {
  table.onTask(imageBuild, {
    async check(params, call) {
      await planImageBuild(services, call, params);
    },
    run: (params, task) =>
      buildImage(services, callOf(services, task), params, withSteps(table, services, task)),
  });
}
