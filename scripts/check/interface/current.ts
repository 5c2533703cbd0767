import { allMethods } from '@ryokan/api/method.ts';
import '@ryokan/api/methods/index.ts';
import { commonOptions, shortOptions } from '../../../packages/cli/src/command.ts';
import { allCommands } from '../../../packages/cli/src/commands/all-commands.ts';
import { buildCliManifest } from '../../../packages/cli/src/manifest-build.ts';
import { type InterfacePicture, pictureOf } from './picture.ts';

/** Returns a snapshot of this checkout's interface. */
export function currentInterface(): InterfacePicture {
  const methods = allMethods();
  const { manifest, help } = buildCliManifest(methods, '');
  return pictureOf(methods, [...allCommands(manifest, help), everyCommand]);
}

/** Pseudo-command `*`, which holds the options common to all commands. */
const everyCommand = {
  spec: { words: '*', args: [], params: commonOptions, required: [] },
  aliases: Object.keys(shortOptions),
};
