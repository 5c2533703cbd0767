/** Connects the UPS watch to the node's options and to the shutdown commands. */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { upsDefaults, upsFields } from '@ryokan/api/methods/node/sensors.ts';
import { parsePropertyString, readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { readMembers } from '../../cluster/members-document.ts';
import { nodeOption } from '../../config-store/documents/datacenter-options.ts';
import { runningVmids } from '../../guests/running.ts';
import { isShuttingDown } from '../../ha/kept-running.ts';
import { installedPath } from '../../host/install-layout.ts';
import { ownsMachine } from '../../host/node-settings.ts';
import { type Launched, launch } from '../../host/process/launch.ts';
import type { Services } from '../services.ts';
import { readUps } from './nut.ts';
import type { UpsSettings } from './unit.ts';
import { UpsWatch } from './watch.ts';

/**
 * NUT's shutdown hook reads this file only if POWERDOWNFLAG in upsmon.conf names it, because the UPS may also supply
 * other machines. It is in /run, so that no request survives a boot.
 */
const powerDownFlag = { path: '/run/ryokan-killpower', content: 'upsmon-shutdown-file' };

export const parseUpsSettings = (text: string): UpsSettings => ({
  ...upsDefaults,
  ...parsePropertyString(upsFields, text),
});

/** `isOverdue` means that guests still run although an earlier shutdown has used up its time. */
export function shutdownCommand(
  scope: 'cluster' | 'node',
  guestSeconds: number,
  isOverdue: boolean,
): string[] {
  const timeout = ['--timeout', String(guestSeconds)];
  if (scope === 'cluster') return ['cluster', 'shutdown', ...timeout, '--resume-on-mains'];
  // The shutdown of a node waits for migrations and for each startup order, which can outlast the battery.
  return isOverdue ? ['pvenode', 'stopall', '--at-once', '1', ...timeout] : ['pvenode', 'power', 'shutdown'];
}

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
      const isOverdue = scope === 'node' && isShuttingDown(paths) && runningVmids(paths).length > 0;
      const words = shutdownCommand(scope, guestSeconds, isOverdue);
      const args = [installedPath('ryokan.js'), ...words, '--data', paths.root];
      try {
        command = launch(process.execPath, args, { log: join(paths.log, 'ups-shutdown.log') });
      } catch (error) {
        // A full or read-only system disk must not prevent the shutdown.
        log.error({ err: error }, 'the log of the UPS shutdown cannot be opened');
        command = launch(process.execPath, args);
      }
    },
    requestPowerCycle(isWanted) {
      if (!ownsMachine(paths)) return;
      try {
        if (isWanted) writeFileSync(powerDownFlag.path, powerDownFlag.content);
        else rmSync(powerDownFlag.path, { force: true });
      } catch (error) {
        log.error({ err: error }, "NUT's power-down flag cannot be changed");
      }
    },
    onFindingsChanged,
  });
}
