/** Keeps changed files apart from the project until they have been checked, and then moves them in. */

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { ParameterError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import type { stackPreview } from '@ryokan/api/methods/guests/stacks.ts';
import { composeFileNames, stackFolder, stagingFolder } from '@ryokan/api/schema/images/stack.ts';
import { msg } from '@ryokan/api/text.ts';
import { keyedDigest } from '../../config-store/digest.ts';
import { putFilesInGuest } from '../../guests/exec/files.ts';
import { runScript, type Stack, tryScript } from '../../guests/stack/commands.ts';
import { stateFolder } from '../../guests/stack/layout.ts';
import { printable } from '../../util/text/printable.ts';

export type ProjectFiles = Omit<ParamsOf<typeof stackPreview>, 'node' | 'vmid'>;

export interface Staged {
  readonly folder: string;
  readonly composeName: string;
  /** The files that differ from those of the project. At most `maxListedChanges`. */
  readonly changed: readonly string[];
}

const maxListedChanges = 200;
/** Has the checksum of each file as the user last sent it. */
const sumsFile = `${stateFolder}/sums`;
const savedFolder = `${stateFolder}/saved`;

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

/**
 * A file that the user has not changed since it was last sent is left out. A project often has its data in the same
 * folder, and the user's old copy must not replace what the services have written since.
 */
const receiveScript = `mkdir -p ${stagingFolder}; chmod 700 ${stateFolder}; touch ${sumsFile}
find ${stagingFolder} -mindepth 1 -maxdepth 1 -ctime +0 -exec rm -r {} +
[ "$2" = upload ] || mkdir "$1"
[ "$2" != archive ] || tar -xz --numeric-owner -C "$1"
${findComposeFile}
cd "$1"
find . -type f -print0 | xargs -0r sha256sum -z >"$1.sums"
grep -zFxf ${sumsFile}.patterns "$1.sums" 2>/dev/null | cut -z -c67- | xargs -0r rm --
echo "$name"`;

const changesScript = `cd "$1"
find . ! -type d -exec sh -c 'for file; do cmp -s "$file" "${stackFolder}/$file" || printf "%s\\0" "$file"; done' sh {} + |
  sort -z | head -zn ${maxListedChanges}`;

/** The caller must call `discard`, also after a commit. */
export async function stage(stack: Stack, files: ProjectFiles): Promise<Staged> {
  const { services, vmid, signal } = stack;
  const folder = `${stagingFolder}/${files.upload ?? randomBytes(8).toString('hex')}`;
  const archive = files['compose-files'];
  const input = archive === undefined ? {} : { input: Readable.from([Buffer.from(archive, 'base64')]) };
  const source = files.upload ? 'upload' : archive ? 'archive' : 'texts';
  const { code, stdout } = await tryScript(stack, receiveScript, [folder, source], {
    ...input,
    ...unlimited(files),
  });
  const composeName = composeFileNames.find((name) => name === stdout.trim());
  if (code !== 0 || composeName === undefined) {
    await discard(stack, { folder });
    throw new ParameterError({
      [files.upload ? 'upload' : 'compose-files']:
        msg`[stack.notUnpacked] the files could not be stored in guest ${vmid}. Check that they are complete, and that its disk has free space`,
    });
  }
  const texts = Object.entries({ [composeName]: files.compose, '.env': files['compose-env'] }).flatMap(
    ([path, content]) => (content === undefined ? [] : { path, content, mode: 0o600 }),
  );
  if (texts.length > 0) await putFilesInGuest(services, vmid, folder, texts, { signal });
  const changed = (await runScript(stack, changesScript, [folder], unlimited(files))).split('\0');
  return {
    folder,
    composeName,
    changed: changed.slice(0, maxListedChanges).flatMap((path) => (path ? printable(path.slice(2)) : [])),
  };
}

/** An upload can have any size. */
const unlimited = ({ upload }: ProjectFiles) => (upload ? { timeout: undefined } : {});

export async function discard(stack: Stack, { folder }: Pick<Staged, 'folder'>): Promise<void> {
  // The next change removes what is left.
  await tryScript({ ...stack, signal: undefined }, 'rm -rf "$1" "$1.sums"', [folder]).catch(() => {});
}

/** Wraps a script so that it sees the project as it will be after the commit, and cannot write to it. */
export const withStagedFiles = ({ folder }: Pick<Staged, 'folder'>, script: string): string =>
  `exec unshare --mount sh -ec 'mount -t overlay -o lowerdir=${folder}:${stackFolder} overlay ${stackFolder}
cd ${stackFolder}
${script.replaceAll("'", "'\\''")}' stack "$@"`;

/** With `savesFiles`, `revertFiles` can undo it. No file of the project is deleted. */
export async function commit(stack: Stack, { folder }: Staged, savesFiles: boolean): Promise<void> {
  const save = `rm -rf ${savedFolder}; mkdir ${savedFolder}; cp -a ${sumsFile}* ${savedFolder}
(cd "$1"; find . ! -type d -print0) | tar -cf ${savedFolder}/files.tar --null --ignore-failed-read -T - 2>/dev/null
(cd "$1"; ls -d .env *compose*.y*ml 2>/dev/null || :) >${savedFolder}/replaced`;
  const script = `${savesFiles ? save : ''}
cd /
if rmdir ${stackFolder} 2>/dev/null; then mv "$1" ${stackFolder}
else bash -o pipefail -c 'tar -c -C "$1" . | tar -x --no-overwrite-dir --keep-directory-symlink -C ${stackFolder}' bash "$1"; fi
sort -zsu -k2 "$1.sums" ${sumsFile} -o ${sumsFile}
tr '\\0' '\\n' <${sumsFile} | grep -aE '^[0-9a-f]{64}  ' >${sumsFile}.patterns || :`;
  await runScript(stack, script, [folder], { timeout: undefined });
}

export async function revertFiles(stack: Stack): Promise<void> {
  const script = `xargs -r -d '\\n' rm -f -- <${savedFolder}/replaced
tar -xf ${savedFolder}/files.tar; rm -f ${sumsFile}*; cp -a ${savedFolder}/sums* ${stateFolder}`;
  await runScript(stack, script, [], { timeout: undefined });
}
