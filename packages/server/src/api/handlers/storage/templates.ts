/** Handlers for container templates from the catalog and from OCI registries. */

import { registryList, registryRemove, registrySet } from '@ryokan/api/methods/storage/registries.ts';
import {
  ociPull,
  ociTags,
  templateBuild,
  templateCatalogList,
  templateCatalogUpdate,
  templateDownload,
} from '@ryokan/api/methods/storage/templates.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import type { Services } from '../../../node/services.ts';
import { checkPull, pullImage, repositoryTags } from '../../../storage/sources/oci/pull.ts';
import { listRegistries, removeRegistry, setRegistry } from '../../../storage/sources/oci/registries.ts';
import { buildTemplate, checkBuild } from '../../../storage/sources/templates/build.ts';
import { fetchIndex, hasCatalogue, offeredTemplates } from '../../../storage/sources/templates/catalogue.ts';
import { checkTemplate, downloadTemplate } from '../../../storage/sources/templates/download.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { registryClient, urlReach } from '../../policy/url-policy.ts';

export function templateHandlers(table: HandlerTable, services: Services): void {
  table.on(templateCatalogList, () => offeredTemplates(services));
  table.onTask(templateCatalogUpdate, {
    plan: () => void skipInDryRun('downloads the list of container templates'),
    async run(_params, task) {
      if (hasCatalogue(services)) await fetchIndex(services, task.signal);
      else
        task.log(
          msg`[templates.noCatalogue] No catalogue of container templates is configured. The built-in templates are always up to date`,
        );
      task.log(
        msg`[templates.available] ${(await offeredTemplates(services)).length} templates are available`,
      );
    },
  });
  table.onTask(templateDownload, {
    check: (params) => checkTemplate(services, params),
    run: (params, task) => downloadTemplate(services, params, registryClient(services, task), task),
  });
  table.on(ociTags, ({ reference }, call) =>
    repositoryTags(services, { reach: urlReach(services, call.user), caller: call }, reference, call.signal),
  );
  table.onTask(ociPull, {
    check: (params) => checkPull(services, params),
    run: (params, task) => pullImage(services, params, registryClient(services, task), task),
  });
  table.onTask(templateBuild, {
    check: (params) => checkBuild(services, params),
    run: (params, task) => buildTemplate(services, params, urlReach(services, task.user), task),
  });
  registryHandlers(table, services);
}

function registryHandlers(table: HandlerTable, { store }: Services): void {
  table.on(registryList, () =>
    listRegistries(store).map(({ shared, insecure, ...entry }) => ({
      ...entry,
      shared: shared ? (1 as const) : (0 as const),
      insecure: insecure ? (1 as const) : (0 as const),
    })),
  );
  table.on(registrySet, async ({ registry, delete: deleted = '', ...change }, call) => {
    await setRegistry(store, registry, change, splitList(deleted), call.user);
    return null;
  });
  table.on(registryRemove, async ({ registry }, call) => {
    await removeRegistry(store, registry, call.user);
    return null;
  });
}
