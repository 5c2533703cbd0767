import { allMethods } from '@ryokan/api/method.ts';
import '@ryokan/api/methods/index.ts';
import { commonOptions, shortOptions } from '../../../packages/cli/src/command.ts';
import { allCommands } from '../../../packages/cli/src/commands/all-commands.ts';
import { buildCliManifest } from '../../../packages/cli/src/manifest-build.ts';
import { createInterfaceSnapshot, type InterfaceSnapshot } from './snapshot.ts';

/** Returns a snapshot of this checkout's interface. */
export function currentInterface(): InterfaceSnapshot {
  const methods = allMethods();
  const { manifest, help } = buildCliManifest(methods, '');
  return createInterfaceSnapshot(methods, [...allCommands(manifest, help), everyCommand]);
}

/** Pseudo-command `*`, which holds the options common to all commands. */
const everyCommand = {
  spec: { words: '*', args: [], params: commonOptions, required: [] },
  aliases: Object.keys(shortOptions),
};
