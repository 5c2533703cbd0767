/** The implementations of the source types. */

import type { ImportSourceSettings } from '@ryokan/api/methods/migration/import-assistant.ts';
import { pveSourceType } from '../pve/source.ts';
import { esxiSourceType } from '../vmware/esxi-source.ts';
import { vmxSourceType } from '../vmware/folder-source.ts';
import type { SourceType } from './source.ts';

export const sourceTypes: Readonly<Partial<Record<ImportSourceSettings['type'], SourceType>>> = {
  esxi: esxiSourceType,
  vmx: vmxSourceType,
  pve: pveSourceType,
};
