/** The parts of `ryokan launch` for a Compose project. */

import type { LaunchedGuest } from '@ryokan/api/methods/guests/launch.ts';
import { stackImage } from '@ryokan/api/schema/images/stack.ts';
import type { ParamValues } from '../../arguments.ts';
import { ApiError, exitCode, UsageError } from '../../errors.ts';
import { machineReadableText } from '../../output/render.ts';
import type { Session } from '../../session.ts';
import { guestLabel } from '../everyday/find-guest.ts';
import { note, runTask } from '../everyday/guest-command.ts';
import { dryRun } from '../operations/consequences.ts';
import { withValue } from '../operations/launch-application.ts';
import { uploadProject } from './apply.ts';
import { definitionParams, inlineParams, isProjectPath, type LocalProject, readProject } from './project.ts';
import { printFailure, readServices, serviceTable, stackPath } from './services.ts';

export interface StackLaunch {
  /** Set if the project is too large for the launch request, and is applied after it with these parameters. */
  readonly later?: { readonly project: LocalProject; readonly params: ParamValues };
}

/** If `image` names a project, turns `params` into those of its launch. */
export async function prepareStackLaunch(
  session: Session,
  params: ParamValues,
): Promise<StackLaunch | undefined> {
  const take = (name: string): string[] => {
    const values = [params[name] ?? []].flat();
    delete params[name];
    return values;
  };
  const isVm = take('vm').includes('1');
  const path = String(params.image);
  if (isVm && !isProjectPath(path))
    throw new UsageError('--vm applies only to a Compose file', 'ryokan launch');
  if (!isProjectPath(path)) return undefined;
  const project = await readProject(
    path,
    take('env-file'),
    take('env').map((text) => withValue(session, text)),
  );
  if (project.paths.length > 0)
    note(
      session,
      `Copying ${project.paths.includes('.') ? project.folder : project.paths.join(', ')} with the file`,
    );
  const inline = inlineParams(project);
  Object.assign(params, { image: stackImage, container: isVm ? '0' : (params.container ?? '1') }, inline);
  if (inline) return {};
  if (session.rawOptions.detach === '1')
    throw new UsageError(
      'a project of this size is copied after the launch, so omit --detach',
      'ryokan launch',
    );
  const later = ['wait', 'forward'].flatMap((name) => take(name).map((value) => [name, value]));
  return { later: { project, params: { ...Object.fromEntries(later), snapshot: '0' } } };
}

/** Lets the node refuse an invalid project that the launch request does not include. `path` is that of the request. */
export async function checkLaterProject(
  session: Session,
  { later }: StackLaunch,
  path: string,
  params: ParamValues,
): Promise<void> {
  const files = later && definitionParams(later.project);
  if (!files) return;
  const { blocked } = await dryRun(session, 'POST', path, { ...params, ...files });
  // The launch itself reports any other refusal.
  const refusal = blocked.find(({ errors }) => errors?.compose !== undefined);
  if (refusal) throw new ApiError(400, refusal.message, refusal.errors);
}

/** Prints the addresses, or why the launch has failed. `code` is the exit code of its task. */
export async function finishStackLaunch(
  session: Session,
  { later }: StackLaunch,
  launch: { readonly node: string; readonly resultPath: string; readonly code: number },
): Promise<number> {
  const { system, output, api } = session;
  const launched = (await api.call('GET', launch.resultPath, {})).data as LaunchedGuest[];
  const guests = launched.map(({ type, vmid, name }) => ({ type, vmid, name, node: launch.node }));
  let { code } = launch;
  for (const guest of guests) {
    if (later && code === exitCode.ok) {
      const files = await uploadProject(session, guest, later.project);
      code = await runTask(session, 'POST', `${stackPath(guest)}/apply`, { ...later.params, ...files });
    }
    if (code === exitCode.refused) await printFailure(session, guest);
  }
  if (code !== exitCode.ok) return code;
  const rows = await Promise.all(
    guests.map(async (guest) => ({ ...guest, services: await readServices(session, guest) })),
  );
  const texts = rows.map((row) => `${guestLabel(row)} is running:\n${serviceTable(session, row.services)}`);
  system.out((await machineReadableText(rows, output.format)) ?? texts.join('\n'));
  return code;
}
