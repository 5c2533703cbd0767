/** `ryokan apply` changes the project of a stack. */
import { once } from 'node:events';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { stackPreview } from '@ryokan/api/methods/guests/stacks.ts';
import { stagingFolder } from '@ryokan/api/schema/images/stack.ts';
import type { ParamValues } from '../../arguments.ts';
import { exitCode, LocalError, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam } from '../../local-command.ts';
import { printable } from '../../output/width.ts';
import type { Session } from '../../session.ts';
import { ask, isConfirmed } from '../everyday/confirm.ts';
import { findGuest, type GuestRow, guestLabel } from '../everyday/find-guest.ts';
import { apiParams, guestSpec, note, runTask } from '../everyday/guest-command.ts';
import { GuestProcess, writerOf } from '../everyday/guest-stream.ts';
import { withValue } from '../operations/launch-application.ts';
import {
  inlineParams,
  type LocalProject,
  readProject,
  tarArguments,
  textParams,
  withVariables,
} from './project.ts';
import { printFailure, readServices, serviceTable, stackPath } from './services.ts';

/** Streams the files into the guest, and returns the parameters that refer to them. */
export async function uploadProject(
  session: Session,
  guest: GuestRow,
  project: LocalProject,
): Promise<ParamValues> {
  note(session, `Copying ${project.folder} to ${guestLabel(guest)}`);
  const [{ spawn }, { randomBytes }] = await Promise.all([
    import('node:child_process'),
    import('node:crypto'),
  ]);
  const upload = randomBytes(8).toString('hex');
  const script = 'mkdir -p "$1" && tar -x --numeric-owner -C "$1" || { rm -rf "$1"; exit 1; }';
  const command = await GuestProcess.start(session, guest, [
    '/bin/sh',
    '-c',
    script,
    'sh',
    `${stagingFolder}/${upload}`,
  ]);
  const tar = spawn('tar', tarArguments(project), { stdio: ['ignore', 'pipe', 'inherit'] });
  const closed = once(tar, 'close');
  const stderr = writerOf(process.stderr);
  const code = await command.wait({ stdin: tar.stdout, stdout: stderr, stderr });
  if (code !== 0 || (await closed)[0] !== 0)
    throw new LocalError('the project could not be copied, so nothing was changed');
  return { ...textParams(project), upload };
}

/** Runs the task, and prints the services or the last lines of the one that has failed. */
export async function applyToStack(session: Session, guest: GuestRow, params: ParamValues): Promise<number> {
  const code = await runTask(session, 'POST', `${stackPath(guest)}/apply`, params);
  if (code === exitCode.refused) await printFailure(session, guest);
  else if (code === exitCode.ok && session.rawOptions.detach !== '1' && !session.output.quiet)
    session.system.out(serviceTable(session, await readServices(session, guest)));
  return code;
}

const spec = guestSpec('apply', 'one', {
  project: { type: 'string' },
  'env-file': { type: 'array' },
  env: { type: 'array' },
  preview: { type: 'boolean' },
  yes: { type: 'boolean' },
});

export const applyCommand: LocalCommand = {
  spec: { ...spec, args: ['guest', 'project'] },
  inherits: {
    method: 'stacks.apply',
    except: ['node', 'vmid', 'compose', 'compose-env', 'compose-files', 'upload', 'digest', 'sync', 'resume'],
  },
  description:
    'Applies a changed Compose file or newer images to a stack, after a snapshot. Goes back if a service does not become healthy.',
  paramHelp: {
    guest: { description: 'Name or VMID of a stack, on any node.' },
    project: { description: 'Compose file, or its folder.', default: 'the files in /srv/stack of the guest' },
    'env-file': { description: 'File to use instead of .env.' },
    env: { description: 'Variable for .env, as NAME=value. It stays in later changes.' },
    preview: { description: 'Only show the differences and warnings.' },
    yes: { description: 'Do not ask if there are warnings.' },
  },
  async run(session, parsed) {
    const { system } = session;
    const {
      project: _project,
      'env-file': envFiles = [],
      env = [],
      preview,
      yes: _yes,
      ...params
    } = apiParams(parsed);
    const path = singleParam(parsed, 'project');
    if (path === undefined && envFiles.length > 0)
      throw new UsageError('--env-file needs the Compose file too', spec.words);
    const variables = [env].flat().map((text) => withValue(session, text));
    const project = path === undefined ? undefined : await readProject(path, [envFiles].flat(), variables);
    const guest = await findGuest(session, singleParam(parsed, 'guest') ?? '');
    // Throws for a guest that is not a running stack, before any file is copied into it.
    await readServices(session, guest);
    const envText = withVariables(undefined, variables);
    const sent = project
      ? (inlineParams(project) ?? (await uploadProject(session, guest, project)))
      : envText && { 'compose-env': envText };
    const files = sent ? { ...sent, sync: '1' } : {};
    const { data } = await session.api.call('POST', `${stackPath(guest)}/preview`, files);
    const { changes, warnings } = data as ResultOf<typeof stackPreview>;
    // The variables are often passwords, which do not belong in the log of a script.
    const lines = changes.flatMap(({ path, diff }) => [
      `changed: ${path}`,
      ...(diff && path !== '.env' ? diff.trimEnd().split('\n') : []),
    ]);
    const show =
      preview === '1' ? (line: string) => system.out(`${line}\n`) : (line: string) => note(session, line);
    for (const line of lines) show(printable(line));
    const asks = warnings.length > 0 && system.askLine !== undefined && !isConfirmed(parsed);
    if (preview === '1' || asks) for (const { message } of warnings) show(`Warning: ${printable(message)}`);
    if (preview === '1') return exitCode.ok;
    if (asks) await ask(session, { command: spec.words, verb: 'Apply', outcome: 'nothing was changed' });
    return applyToStack(session, guest, { ...params, ...files });
  },
};
