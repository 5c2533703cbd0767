/** Keeps kernel same-page merging (KSM) in line with the node's option and its memory usage. */

import { nodeOption } from '../../config-store/documents/datacenter-options.ts';
import { every } from '../../host/every.ts';
import { KsmControl } from '../../host/hardware/ksm.ts';
import { memoryInfo } from '../../host/process/procfs.ts';
import type { Services } from '../services.ts';

export function startKsmControl({ store, settings, log }: Services): () => Promise<void> {
  const ksm = new KsmControl();
  const apply = () => ksm.apply(nodeOption(store, settings.node, 'ksm'), memoryInfo());
  return every('the control of KSM', 10_000, apply, { immediately: true, log }).stop;
}
