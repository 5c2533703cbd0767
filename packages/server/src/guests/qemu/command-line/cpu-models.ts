/**
 * Reads the cluster's custom CPU models from virtual-guest/cpu-models.conf. A VM selects one with
 * `cpu: custom-NAME`.
 */

import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import { cpuFields, type QemuCpu } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Caller } from '../../../access/caller.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { parseSections, type Section } from '../../../config-store/documents/section-document.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { optionOf } from '../config.ts';
import type { VmStartContext } from '../resources/start-context.ts';
import type { QemuHost } from './host-input.ts';

export const cpuModelsPath = catalog.cpuModels.path();
export const cpuModelType = 'cpu-model';

/** Options of a custom model, which cannot include `cputype`. */
export type CustomCpu = Omit<QemuCpu, 'cputype'>;

export function cpuModelSections(store: ConfigStore): Section[] {
  return parseSections(store.get(cpuModelsPath)?.text ?? '').filter(({ type }) => type === cpuModelType);
}

/** Strips the `custom-` prefix that VM configs use. */
export const bareModelName = (name: string): string => name.replace(/^custom-/, '');

/** Returns the config section of a custom model. Throws 'not-found' if the model does not exist. */
export function requireCpuModel(store: ConfigStore, name: string): Section {
  const id = bareModelName(name);
  const found = cpuModelSections(store).find((section) => section.id === id);
  if (!found) {
    throw new RyokanError(
      'not-found',
      msg`[qemu.cpuModelMissing] Custom cputype '${id}' not found: this CPU model does not exist`,
      {
        context: { cputype: id },
      },
    );
  }
  return found;
}

/**
 * Parses the options of a stored model. Throws 'parameter' if they are invalid, for example after a manual
 * edit.
 */
export function customCpu(section: Section): CustomCpu {
  const text = section.lines.map(([key, value]) => `${key}=${value}`).join(',');
  try {
    return parsePropertyString(cpuFields, text);
  } catch (cause) {
    throw new RyokanError(
      'parameter',
      msg`[qemu.cpuModelInvalid] invalid CPU model '${section.id}' in ${cpuModelsPath}: ${textOf(cause)}`,
      { context: { cputype: section.id }, cause },
    );
  }
}

/** Resolves the VM's custom CPU model, if any, during VM start. */
export function customCpuOf({
  services,
  config,
}: Pick<VmStartContext, 'services' | 'config'>): Partial<QemuHost> {
  const type = optionOf(config, 'cpu', cpuFields)?.cputype;
  if (!type?.startsWith('custom-')) return {};
  return { customCpu: customCpu(requireCpuModel(services.store, type)) };
}

/** Returns the custom CPU models that the caller may see or use. */
export function visibleModels(store: ConfigStore, caller: Caller): Section[] {
  return cpuModelSections(store).filter(({ id }) =>
    caller.can(`/mapping/cpu/${id}`, ['Mapping.Audit', 'Mapping.Use', 'Mapping.Modify'], true),
  );
}
