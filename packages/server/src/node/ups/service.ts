/** Connects the UPS watch to the node's options and to the shutdown commands. */
import { join } from 'node:path';
import { upsDefaults, upsFields } from '@ryokan/api/methods/node/sensors.ts';
import { parsePropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { nodeOption } from '../../config-store/documents/datacenter-options.ts';
import { isShuttingDown } from '../../ha/kept-running.ts';
import { installedPath } from '../../host/install-layout.ts';
import { type Launched, launch } from '../../host/process/launch.ts';
import type { Services } from '../services.ts';
import { readUps } from './nut.ts';
import type { UpsSettings } from './unit.ts';
import { UpsWatch } from './watch.ts';

export const parseUpsSettings = (text: string): UpsSettings => ({
  ...upsDefaults,
  ...parsePropertyString(upsFields, text),
});

export function createUpsWatch(
  { store, paths, settings: { node }, log }: Services,
  isOnline: (node: string) => boolean,
  onFindingsChanged: () => void,
): UpsWatch {
  let command: Launched | undefined;
  const shutsDownCluster = (name: string) => {
    const result = readPropertyString(upsFields, nodeOption(store, name, 'ups') ?? '');
    return !result.errors && (result.value.shutdown ?? upsDefaults.shutdown) === 'cluster';
  };
  return new UpsWatch({
    settings() {
      const text = nodeOption(store, node, 'ups');
      return text === undefined ? undefined : parseUpsSettings(text);
    },
    read: readUps,
    nowSeconds: () => performance.now() / 1000,
    rank: () =>
      Object.keys(readMembers(store)?.nodes ?? {}).filter(
        (name) => name < node && isOnline(name) && shutsDownCluster(name),
      ).length,
    isShuttingDown: () => isShuttingDown(paths),
    shutDown(scope, guestSeconds) {
      if (command && !command.hasExited()) return;
      log.warn({ scope, guestSeconds }, 'the UPS is running out; shutting down');
      const words =
        scope === 'cluster'
          ? ['cluster', 'shutdown', '--timeout', String(guestSeconds)]
          : ['pvenode', 'power', 'shutdown'];
      const args = [installedPath('ryokan.js'), ...words, '--data', paths.root];
      try {
        command = launch(process.execPath, args, { log: join(paths.log, 'ups-shutdown.log') });
      } catch (error) {
        // A full or read-only system disk must not prevent the shutdown.
        log.error({ err: error }, 'the log of the UPS shutdown cannot be opened');
        command = launch(process.execPath, args);
      }
    },
    onFindingsChanged,
  });
}
