/** Keeps changed files apart from the project until they have been checked. */

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { stackPreview } from '@ryokan/api/methods/guests/stacks.ts';
import { composeFileNames, stackFolder, stagingFolder } from '@ryokan/api/schema/images/stack.ts';
import { msg } from '@ryokan/api/text.ts';
import { keyedDigest } from '../../config-store/digest.ts';
import { putFiles, runScript, type Stack, tryScript } from '../../guests/stack/commands.ts';
import { stateFolder } from '../../guests/stack/layout.ts';
import { leaveOutConflicts, maxListedPaths, pathsOf, runFileScript } from './file-scripts.ts';
import { replacedVariables, withAddedVariables } from './variables.ts';

export type ProjectFiles = Omit<ParamsOf<typeof stackPreview>, 'node' | 'vmid'>;

export interface Staged {
  readonly folder: string;
  readonly composeName: string;
  readonly texts: Readonly<Record<'compose' | 'compose-env', string | undefined>>;
  /** The files that differ from those of the project. At most `maxListedPaths`. */
  readonly changed: readonly string[];
  /** The files and folders that were left out, because they have changed in the guest too. */
  readonly kept: readonly string[];
  /** The variables that the `.env` of the user's folder changes or removes. */
  readonly replacedVariables: readonly string[];
}

/** Sets `name` to the Compose file of the project, or of the folder `$1`. */
const findComposeFile = `name=compose.yaml
for other in ${composeFileNames.join(' ')}; do
  if [ -f "$other" ] || [ -f "\${1:-.}/$other" ]; then name=$other; break; fi
done`;

export async function readProjectFiles(stack: Stack) {
  const script = `${findComposeFile}\nfor file in "$name" .env; do [ ! -f "$file" ] || cat "$file"; printf '\\0'; done`;
  const output = await runScript(stack, script);
  const [compose = '', env = ''] = output.split('\0');
  return { compose, 'compose-env': env, digest: keyedDigest(stack.services.store, output) };
}

const unpackScript = `mkdir -p ${stagingFolder}; chmod 700 ${stateFolder}
find ${stagingFolder} -mindepth 1 -maxdepth 1 -ctime +0 -exec rm -r {} +
[ "$2" = upload ] || mkdir "$1"
[ "$2" != archive ] || tar -xz --numeric-owner -C "$1"
${findComposeFile}
cd "$1"
echo "$name"`;

/** A project often has its data in the same folder. A file that the user has not changed since it was last sent is left out. */
const leaveOutUnchanged = `cd "$1"
[ \${#sent[@]} = 0 ] || printSums | while IFS= read -rd '' line; do
  file=\${line:66}
  isDefinition "$file" || [ "\${sent[$file]}" != "\${line:0:64}" ] || printf '%s\\0' "$file"
done | xargs -0r rm --
`;

/** Compose reads an override file unasked. One that was created in the guest has never been in the user's folder. */
const hideDeletedOverrides = `for file in ./{,docker-}compose.override.y{,a}ml; do
  [ -z "\${sent[$file]}" ] || [ ! -f "${stackFolder}/$file" ] || whiteout "$file"
done
`;

const listChanges = `printf '\\0//\\0'
find . ! -type d -print0 | sort -z | while IFS= read -rd '' file; do
  if [ -L "$file" ] && [ "$(readlink "$file")" = "$(readlink "${stackFolder}/$file")" ]; then continue; fi
  if [ -c "$file" ] || ! cmp -s "$file" "${stackFolder}/$file"; then
    printf '%s\\0' "$file"; [ $((++count)) -lt ${maxListedPaths} ] || { cat >/dev/null; break; }
  fi
done`;

/** The caller must call `discard`, also after a commit. `presentEnv` is the text of the project's `.env`. */
export async function stage(stack: Stack, files: ProjectFiles, presentEnv: string): Promise<Staged> {
  const folder = `${stagingFolder}/${files.upload ?? randomBytes(8).toString('hex')}`;
  const archive = files['compose-files'];
  const input = archive === undefined ? {} : { input: Readable.from([Buffer.from(archive, 'base64')]) };
  const source = files.upload ? 'upload' : archive ? 'archive' : 'texts';
  const { code, stdout } = await tryScript(stack, unpackScript, [folder, source], input);
  const composeName = composeFileNames.find((name) => name === stdout.trim());
  if (code !== 0 || composeName === undefined) {
    await discard(stack, { folder });
    throw new ParameterError({
      [files.upload ? 'upload' : 'compose-files']:
        msg`[stack.notUnpacked] the files could not be stored in guest ${stack.vmid}. Check that they are complete, and that its disk has free space`,
    });
  }
  const { compose, sync, 'compose-env': sentEnv } = files;
  const env = sync && sentEnv !== undefined ? withAddedVariables(presentEnv, sentEnv) : sentEnv;
  const texts = Object.entries({ [composeName]: compose, '.env': env }).flatMap(([path, content]) =>
    content === undefined ? [] : { path, content, mode: 0o600 },
  );
  if (texts.length > 0) await putFiles(stack, folder, texts);
  const hide = sync && compose !== undefined ? hideDeletedOverrides : '';
  const script = leaveOutUnchanged + hide + leaveOutConflicts + listChanges;
  const [kept = '', changed = ''] = (await runFileScript(stack, script, [folder])).split('\0//\0');
  return {
    folder,
    composeName,
    texts: { compose, 'compose-env': env },
    changed: pathsOf(changed),
    kept: pathsOf(kept),
    replacedVariables: sync && sentEnv !== undefined ? replacedVariables(presentEnv, sentEnv) : [],
  };
}

export async function discard(stack: Stack, { folder }: Pick<Staged, 'folder'>): Promise<void> {
  // The next change removes what is left.
  await tryScript({ ...stack, signal: undefined }, 'rm -rf "$1" "$1".*', [folder]).catch(() => {});
}

/** Wraps a script so that it sees the project as it will be after the commit, and cannot write to it. */
export const withStagedFiles = ({ folder }: Pick<Staged, 'folder'>, script: string): string =>
  `exec unshare --mount sh -ec 'mount -t overlay -o lowerdir=${folder}:${stackFolder} overlay ${stackFolder}
cd ${stackFolder}
${script.replaceAll("'", "'\\''")}' stack "$@"`;
