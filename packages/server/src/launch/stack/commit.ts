/** Moves staged files into the project, and keeps what the way back needs. */
import { stackFolder } from '@ryokan/api/schema/images/stack.ts';
import type { Stack } from '../../guests/stack/commands.ts';
import { stateFolder } from '../../guests/stack/layout.ts';
import { leaveOutConflicts, pathsOf, runFileScript, sumsFile } from './file-scripts.ts';
import type { Staged } from './staging.ts';

/** Has a copy of the settings with which the services last became healthy. */
const startedFolder = `${stateFolder}/started`;
/** Has the files that a change has taken out of the project. */
export const asideFolder = `${stateFolder}/aside`;
/** Has what `revertFiles` needs. */
const savedFolder = `${stateFolder}/saved`;

const putAside = `putAside() { mkdir -p ${asideFolder}; cp -a --parents --remove-destination "$1" ${asideFolder}; }\n`;

/** A file that a service can write to may be data, and so may a large or binary one. */
export async function rememberStartedFiles(stack: Stack): Promise<void> {
  const script = `readMounts; rm -rf ${startedFolder}.new; mkdir ${startedFolder}.new
printf '%s\\0' ./.env ./*.env ./*.y{,a}ml "\${!sent[@]}" | sort -zu | while IFS= read -rd '' file; do
  if [ -f "$file" ] && { isDefinition "$file" || ! mountOf "$file"; }; then printf '%s\\0' "$file"; fi
done | find -files0-from - -maxdepth 0 -type f -size -1025k -print0 |
  { xargs -0r grep -LZaP '\\x00' || :; } | xargs -0r cp -p --parents -t ${startedFolder}.new
rm -rf ${startedFolder}; mv ${startedFolder}.new ${startedFolder}`;
  await runFileScript(stack, script);
}

/**
 * Returns the files that were edited in the guest and have not run yet, and notes them for `prepareCommit`. An edit
 * has run if the user has since started or recreated the containers by hand.
 */
export async function findEdits(
  stack: Stack,
  { folder }: Staged,
  containersMatch: boolean,
): Promise<string[]> {
  const script = `: >"$1.edits"; [ -d ${startedFolder} ] || exit 0
started=$(inspectContainers '{{.State.StartedAt}}' | sort | tail -n 1); started=$(date -d "\${started:-@0}" +%s)
{ (cd ${startedFolder}; find . -type f -print0); printf '%s\\0' ./.env ./*compose*.y{,a}ml; } | sort -zu |
while IFS= read -rd '' file; do
  [ -f "${startedFolder}/$file" ] || { isDefinition "$file" && [ -f "$file" ]; } || continue
  if [ -d "$file" ] || [ -L "$file" ] || cmp -s "$file" "${startedFolder}/$file"; then continue; fi
  edited=$(stat -c %Y "$file" 2>/dev/null || stat -c %Y "\${file%/*}" 2>/dev/null || echo 0)
  if [[ $edited -ge $started || ( $2 = false && $file =~ \\.(env|ya?ml)$ ) ]]; then printf '%s\\0' "$file"; fi
done | tee "$1.edits"`;
  return pathsOf(await runFileScript(stack, script, [folder, String(containersMatch)]));
}

/**
 * Runs while the services are stopped, before the snapshot. It makes the edits part of the staged change, so that the
 * project has the files that have run. Returns the paths that are left out, which the services may have just written.
 */
export async function prepareCommit(
  stack: Stack,
  { folder }: Staged,
  savesFiles: boolean,
): Promise<string[]> {
  const save = `rm -rf ${savedFolder}; mkdir ${savedFolder}; touch ${sumsFile}; cp ${sumsFile} ${savedFolder}
(cd "$1"; find . ! -type d -print0) | while IFS= read -rd '' file; do
  if [ -f "$file" ] || [ -L "$file" ]; then printf '%s\\0' "$file"; else printf '%s\\0' "$file" >&3; fi
done 3>${savedFolder}/added | tar -cf ${savedFolder}/files.tar --null -T -`;
  const script = `${putAside}${leaveOutConflicts}printSums >"$1.sums"; cd ${stackFolder}
while IFS= read -rd '' file; do
  if [ -f "$file" ]; then putAside "$file"; [ -e "$1/$file" ] || cp -a --parents "$file" "$1"; else whiteout "$1/$file"; fi
  if [ -f "${startedFolder}/$file" ]; then mkdir -p "\${file%/*}"; cp -p "${startedFolder}/$file" "$file"; else rm -f "$file"; fi
done <"$1.edits"
${savesFiles ? save : ''}
sync -f ${stateFolder}`;
  return pathsOf(await runFileScript(stack, script, [folder]));
}

export async function commit(stack: Stack, { folder }: Staged): Promise<void> {
  const script = `${putAside}[ -f "$1.sums" ] || (cd "$1"; printSums) >"$1.sums"; readSums "$1.sums"
(cd "$1"; find . -type c -print0) | while IFS= read -rd '' file; do
  [ ! -f "$file" ] || { putAside "$file"; rm "$file"; }
  rm "$1/$file"; ! isDefinition "$file" || unset 'sent[$file]'
done
cd /
if rmdir ${stackFolder} 2>/dev/null; then mv "$1" ${stackFolder}
else tar -c -C "$1" . | tar -x --no-overwrite-dir --keep-directory-symlink -C ${stackFolder}; fi
for file in "\${!sent[@]}"; do printf '%s  %s\\0' "\${sent[$file]}" "$file"; done >${sumsFile}.new
mv ${sumsFile}.new ${sumsFile}`;
  await runFileScript(stack, script, [folder]);
}

/** Undoes all or part of a commit that was prepared with `savesFiles`. Idempotent. */
export async function revertFiles(stack: Stack): Promise<void> {
  const script = `${putAside}while IFS= read -rd '' file; do
  if [ -f "$file" ] || [ -L "$file" ]; then putAside "$file"; rm "$file"; fi
done <${savedFolder}/added
tar -xf ${savedFolder}/files.tar; cp ${savedFolder}/sums ${sumsFile}`;
  await runFileScript(stack, script);
}
