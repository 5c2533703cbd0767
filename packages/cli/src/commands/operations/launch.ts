/** `ryokan launch` and `ryokan image list`. */

import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { launchOptions } from '@ryokan/api/methods/guests/launch.ts';
import { isRegistryReference } from '@ryokan/api/schema/images/image-reference.ts';
import { isDiskImageName } from '@ryokan/api/schema/volume-id.ts';
import type { ParamValues, ParsedArguments } from '../../arguments.ts';
import { ApiError, exitCode, UsageError } from '../../errors.ts';
import { type LocalCommand, singleParam, specOf } from '../../local-command.ts';
import { readParams } from '../../run-method.ts';
import type { Session } from '../../session.ts';
import { followAndReport } from '../../task-follow.ts';
import { listGuests, matchingGuests } from '../everyday/find-guest.ts';
import { defaultKeys, showLogins } from '../everyday/launch-login.ts';
import { checkLaterProject, finishStackLaunch, prepareStackLaunch } from '../stacks/launch.ts';
import { printRows } from '../template-commands.ts';
import { imageCheckCommand } from './image-check.ts';
import { imageSaveCommand } from './image-save.ts';
import { resolveApplicationParams } from './launch-application.ts';
import { sizeIn } from './launch-sizes.ts';

const defaultWaitSeconds = 600;

const launchPath = (node: string): string => `/nodes/${encodeURIComponent(node)}/launch`;

/** Rejects if the launch would be refused for another reason than the missing key. */
async function assertLaunchable({ api }: Session, path: string, params: ParamValues): Promise<void> {
  await api.call('POST', path, { ...params, 'dry-run': '1' }).catch((error: unknown) => {
    if (!(error instanceof ApiError && 'ssh-public-keys' in error.errors)) throw error;
  });
}

/** Returns the node of the template `image` if the local node has refused the launch because it lacks that template. */
async function nodeOfTemplate(
  session: Session,
  image: string,
  refusal: unknown,
): Promise<string | undefined> {
  if (!(refusal instanceof ApiError && 'node' in refusal.errors)) return undefined;
  const templates = matchingGuests(await listGuests(session), image).filter(({ template }) => template);
  // Another user may have a template of the same name on a third node.
  const meant = templates.find(({ node }) => String(refusal.errors.node).includes(`'${node}'`));
  return (meant ?? templates[0])?.node;
}

/** Starts the task, and returns the path of the launch on the node that runs it. Without `node`, it follows a template. */
async function startLaunch(session: Session, node: string | undefined, params: ParamValues) {
  const startOn = async (target: string) => {
    const path = launchPath(target);
    const check = () => assertLaunchable(session, path, params);
    if (!isRegistryReference(String(params.image)))
      params['ssh-public-keys'] ??= (await defaultKeys(session, check)).join('\n');
    return { path, node: target, upid: String((await session.api.call('POST', path, params)).data) };
  };
  if (node !== undefined) return startOn(node);
  return startOn(session.localNode).catch(async (error: unknown) => {
    const owner = await nodeOfTemplate(session, String(params.image), error);
    if (owner === undefined) throw error;
    if (!session.output.quiet) session.system.err(`Launching on ${owner}, which has the template.\n`);
    return startOn(owner);
  });
}

/** The node does not know the current directory. A word without a slash is a file only if it is named like an image. */
function withAbsolutePath(session: Session, parsed: ParsedArguments, image: string): string {
  if (/^[^/]+:/.test(image)) return image;
  const isFile = () => statSync(image, { throwIfNoEntry: false })?.isFile() === true;
  // A missing file that is named like an image is a mistake, not a repository on Docker Hub.
  if (isRegistryReference(image) && !isFile() && !isDiskImageName(image)) return image;
  if (!image.includes('/') && !(isDiskImageName(image) && isFile())) return image;
  if (![undefined, 'localhost', session.localNode].includes(singleParam(parsed, 'node')))
    throw new UsageError(
      `another node cannot read '${image}'. Upload it with 'pvesm upload', and launch the volume`,
      'ryokan launch',
    );
  return resolve(image);
}

const launch: LocalCommand = {
  spec: {
    words: 'ryokan launch',
    args: ['image', 'name'],
    params: {
      timeout: { type: 'integer' },
      memory: { type: 'string' },
      disk: { type: 'string' },
      'env-file': { type: 'array' },
      vm: { type: 'boolean' },
    },
    short: { e: 'env', p: 'publish' },
    required: ['image', 'name'],
    implied: [],
  },
  inherits: { method: 'launch.create', except: ['compose', 'compose-env', 'compose-files'] },
  description:
    'Creates and starts guests from an image or a Compose file, and prints how to connect. Example: ryokan launch debian-13 web',
  paramHelp: {
    timeout: {
      description: 'Seconds to wait for SSH, or 0 not to wait.',
      default: String(defaultWaitSeconds),
    },
    vm: { description: 'Run a Compose file in a VM instead of a container.' },
    memory: { description: 'Memory, such as 512M or 4G. A bare number is in MiB.' },
    disk: { description: 'Minimum size of the system disk, such as 20G. A bare number is in GiB.' },
    env: {
      description:
        'Environment variable of an application, as NAME=value. NAME alone takes the value from your shell.',
    },
    'env-file': {
      description: "File with one NAME=value per line, as for 'docker run'. For a stack, it replaces .env.",
    },
    'ssh-public-keys': {
      description: 'File with public SSH keys.',
      default: 'the saved keys of root@pam and your own',
    },
  },
  async run(session, parsed) {
    const { system, output } = session;
    const {
      timeout = defaultWaitSeconds,
      node: _node,
      ...params
    } = await readParams(session, specOf(session.manifest, launch), parsed);
    const stack = await prepareStackLaunch(session, params);
    params.image = withAbsolutePath(session, parsed, String(params.image));
    resolveApplicationParams(session, params);
    if (params.memory !== undefined) params.memory = sizeIn('M', 'memory', String(params.memory));
    if (params.disk !== undefined) params.disk = sizeIn('G', 'disk', String(params.disk));
    if (!/^\d+$/.test(String(timeout)))
      throw new UsageError(`--timeout is a number of seconds, not '${timeout}'`, 'ryokan launch');
    const note = output.quiet ? () => {} : system.err;
    const chosenNode = singleParam(parsed, 'node');
    if (stack) await checkLaterProject(session, stack, launchPath(chosenNode ?? session.localNode), params);
    const { path, node, upid } = await startLaunch(session, chosenNode, params);
    if (session.rawOptions.detach === '1') {
      system.out(`${upid}\n`);
      return exitCode.ok;
    }
    if (/^\d+$/.test(String(params.name)) && params.count === undefined)
      note(`Commands take '${params.name}' for a VMID, so they may not find this guest by its name.\n`);
    const code = await followAndReport(session, upid, note);
    const resultPath = `${path}/${encodeURIComponent(upid)}`;
    if (stack) return finishStackLaunch(session, stack, { node, resultPath, code });
    const seconds = code === exitCode.ok ? Number(timeout) : 0;
    return (await showLogins(session, resultPath, seconds)) || code;
  },
};

const list: LocalCommand = {
  spec: { words: 'ryokan image list', args: [], params: {}, required: [], implied: [] },
  inherits: { method: 'launch.options', except: [] },
  description: "Lists the catalog, the uploaded images and the templates for 'ryokan launch'.",
  paramHelp: {},
  plain: true,
  async run(session, parsed) {
    const { data } = await session.api.call(
      'GET',
      launchPath(singleParam(parsed, 'node') ?? session.localNode),
      {},
    );
    const { images, applications = [], problems } = data as ResultOf<typeof launchOptions>;
    for (const { message } of problems) session.system.err(`${message}\n`);
    const rows = [...images, ...applications.map((row) => ({ ...row, type: 'lxc', kind: 'application' }))];
    return printRows(session, rows, ['IMAGE', 'TYPE', 'CACHED', 'SOURCE', 'DESCRIPTION'], (row) => [
      String(row.image),
      row.kind === 'application' ? row.kind : row.type === 'lxc' ? 'container' : 'VM',
      row.cached === undefined ? '' : row.cached ? 'yes' : 'no',
      row.kind === 'template' ? 'template' : row.upload ? 'upload' : 'catalog',
      row.description === row.image ? '' : String(row.description),
    ]);
  },
};

export const launchCommands: readonly LocalCommand[] = [launch, list, imageSaveCommand, imageCheckCommand];
