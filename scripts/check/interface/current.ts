import { allMethods } from '@ryokan/api/method.ts';
import '@ryokan/api/methods/index.ts';
import { commonOptions, shortOptions } from '../../../packages/cli/src/command.ts';
import { allCommands } from '../../../packages/cli/src/commands/all-commands.ts';
import { buildCliManifest } from '../../../packages/cli/src/manifest-build.ts';
import { type InterfacePicture, pictureOf } from './picture.ts';

/** The interface of this checkout. */
export function currentInterface(): InterfacePicture {
  const methods = allMethods();
  const { manifest, help } = buildCliManifest(methods, '');
  return pictureOf(methods, [...allCommands(manifest, help), everyCommand]);
}

/** Options that every command takes, under the name `*`. */
const everyCommand = {
  spec: { words: '*', args: [], params: commonOptions, required: [] },
  aliases: Object.keys(shortOptions),
};
