/** The `ryokan import` commands that do more than one request, or print more than a table. */
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import type { ImportGuestPlan, ImportQueueEntry } from '@ryokan/api/methods/migration/import-assistant.ts';
import type { ParamValues } from '../../arguments.ts';
import { exitCode, LocalError } from '../../errors.ts';
import { type LocalCommand, specOf } from '../../local-command.ts';
import { machineReadableText } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import { readParams } from '../../run-method.ts';
import type { Session } from '../../session.ts';
import { followTask } from '../../task-follow.ts';

interface Declaration extends Pick<LocalCommand, 'description'> {
  readonly method: string;
  readonly args: readonly string[];
  readonly params?: LocalCommand['spec']['params'];
  readonly paramHelp?: LocalCommand['paramHelp'];
  /** `base` is the API path of the node's assistant. */
  run(session: Session, base: string, params: ParamValues): Promise<number>;
}

function command(name: string, { method, args, params = {}, paramHelp = {}, description, run }: Declaration) {
  const defined: LocalCommand = {
    spec: { words: `ryokan import ${name}`, args, params, required: args, implied: [] },
    inherits: { method, except: ['action'] },
    description,
    paramHelp,
    async run(session, parsed) {
      const { node, ...values } = await readParams(session, specOf(session.manifest, defined), parsed);
      return run(session, `/nodes/${segment(node ?? session.localNode)}/import-assistant`, values);
    },
  };
  return defined;
}

const segment = (value: unknown): string => encodeURIComponent(String(value));
const gib = (bytes: number): string => `${(bytes / 1024 ** 3).toFixed(1)} GiB`;

async function confirms({ system }: Session, question: string): Promise<boolean> {
  if (!system.askLine || !system.stdoutIsTerminal) return false;
  return /^y(es)?$/i.test((await system.askLine(`${question} (yes/no)? `)).trim());
}

const connect = command('connect', {
  method: 'import.connect',
  args: ['source', 'type'],
  description: 'Logs in to a source and saves it. Example: ryokan import connect old pve --server 192.0.2.10',
  paramHelp: { 'ssh-key': { description: 'File with a private SSH key without a passphrase.' } },
  async run(session, base, { source, ...params }) {
    const { api, system } = session;
    if (params.path !== undefined) params.path = resolve(String(params.path));
    if (params['ssh-key'] !== undefined) {
      const key = system.readText(String(params['ssh-key']));
      if (key === undefined) throw new LocalError('the file of --ssh-key does not exist');
      params['ssh-key'] = key;
    }
    if (params.type === 'pve') {
      if (!params.fingerprint || !params['host-key']) await pinServer(session, base, params);
      params.password ??= await system.askSecret('password: ');
    }
    await api.call('PUT', `${base}/sources/${segment(source)}`, params);
    return exitCode.ok;
  },
});

async function pinServer(session: Session, base: string, params: ParamValues): Promise<void> {
  const address = Object.entries(params).filter(([name]) =>
    ['type', 'server', 'port', 'ssh-port'].includes(name),
  );
  const { data } = await session.api.call('GET', `${base}/identify`, Object.fromEntries(address));
  const pins = Object.entries(data as Record<string, string>).filter(([name]) => !params[name]);
  const options = pins.map(([name, value]) => `  --${name} ${value}\n`).join('');
  const found = `server presents these fingerprints:\n${options}`;
  if (!(await confirms(session, `The ${found}Are they the ones shown on the server itself`)))
    throw new LocalError(`the ${found}Compare them on the server itself, and add them to the command`);
  Object.assign(params, Object.fromEntries(pins));
}

function planText({
  name,
  guest,
  type,
  vmid,
  volumes,
  nics,
  config,
  notes,
  needed,
  downtime,
}: ImportGuestPlan) {
  const lines = [
    `${name} (${guest}) becomes ${type === 'qemu' ? 'VM' : 'CT'} ${vmid}`,
    ...volumes.map(({ key, from, storage = '?', size }) => `  ${key}: ${gib(size)}, ${from} -> ${storage}`),
    ...nics.map(
      ({ key, from, bridge = '?', tag }) => `  ${key}: ${from} -> ${bridge}${tag ? `, VLAN ${tag}` : ''}`,
    ),
    `  options: ${Object.keys(config).sort().join(' ')}`,
    ...notes.map(({ level, key, message }) => `  ${level.toUpperCase()}: ${key ? `${key}: ` : ''}${message}`),
    `  needs ${gib(needed)} and about ${Math.ceil(downtime / 60)} min of downtime`,
  ];
  return lines.map((line) => `${printable(line)}\n`).join('');
}

const plan = command('plan', {
  method: 'import.plan',
  args: ['source', 'guest'],
  description: 'Shows what an import would carry over, and fails if a guest has a blocker. Changes nothing.',
  async run({ api, system, output }, base, { source, ...params }) {
    if (!output.quiet && system.stdoutIsTerminal)
      system.err('checking the guests and reading from their disks\n');
    const plans = (await api.call('POST', `${base}/sources/${segment(source)}/plan`, params))
      .data as ImportGuestPlan[];
    system.out((await machineReadableText(plans, output.format)) ?? plans.map(planText).join('\n'));
    return plans.every(({ ready }) => ready) ? exitCode.ok : exitCode.refused;
  },
});

async function readEntry({ api }: Session, base: string, id: unknown): Promise<ImportQueueEntry> {
  const entries = (await api.call('GET', `${base}/queue`, {})).data as ImportQueueEntry[];
  const entry = entries.find((candidate) => candidate.id === id);
  if (!entry) throw new LocalError(`the import '${id}' is not in the queue`);
  return entry;
}

/** Prints the IDs, and follows the tasks of the entries until they need the user. `shown` is a task to skip. */
async function follow(
  session: Session,
  base: string,
  ids: readonly string[],
  shown?: string,
): Promise<number> {
  const { system, output } = session;
  system.out((await machineReadableText(ids, output.format)) ?? `${ids.join('\n')}\n`);
  if (session.rawOptions.detach === '1') return exitCode.ok;
  const note = output.quiet ? () => {} : system.err;
  note("Ctrl-C ends only the wait. 'ryokan import queue' shows the progress.\n");
  const followed = new Set([shown]);
  let code: number = exitCode.ok;
  for (const id of ids) {
    for (;;) {
      const { name, action, state, upid, problem, screenshot } = await readEntry(session, base, id);
      if (upid && !followed.has(upid)) {
        followed.add(upid);
        const end = await followTask(session, upid, note, { watchOnly: true });
        if (end.exitCode !== exitCode.ok && end.exitCode !== exitCode.refused) return end.exitCode;
      } else if (['queued', 'running', 'retrying'].includes(state)) await system.sleep(500);
      else {
        if (state !== 'done') code = exitCode.refused;
        const line = printable(`${name}: ${action} ${state}${problem ? `: ${problem}` : ''}`);
        (state === 'done' ? note : system.err)(`${line}\n`);
        if (screenshot) note(`Save its screen with 'ryokan import screenshot ${id} FILE.png'.\n`);
        break;
      }
    }
  }
  return code;
}

const queueing = (name: string, action: string, description: string) =>
  command(name, {
    method: 'import.enqueue',
    args: ['source', 'guest'],
    description,
    async run(session, base, params) {
      const { data } = await session.api.call('POST', `${base}/queue`, { ...params, action });
      return follow(session, base, data as string[]);
    },
  });

const continuing = (name: 'resume' | 'revert', description: string) =>
  command(name, {
    method: `import.${name}`,
    args: ['id'],
    description,
    async run(session, base, { id, ...params }) {
      const entry = await readEntry(session, base, id);
      const question = `Data that guest ${entry.vmid} has written since the cutover does not reach the source.\nGo back`;
      if (name === 'revert' && entry.created && !params.confirm && (await confirms(session, question)))
        params.confirm = '1';
      await session.api.call('POST', `${base}/queue/${entry.id}/${name}`, params);
      return follow(session, base, [entry.id], entry.state === 'running' ? undefined : entry.upid);
    },
  });

const screenshot = command('screenshot', {
  method: 'import.screenshot',
  args: ['id', 'file'],
  params: { file: { type: 'string' } },
  paramHelp: { file: { description: 'PNG file to write.' } },
  description: "Saves the VM's screen at the end of a rehearsal.",
  async run({ api }, base, { id, file }) {
    const { data } = await api.call('GET', `${base}/queue/${segment(id)}/screenshot`, {});
    const png = (data as { screenshot?: string }).screenshot;
    if (png === undefined) throw new LocalError(`the import '${id}' has no screenshot`);
    writeFileSync(String(file), png, 'base64');
    return exitCode.ok;
  },
});

export const importAssistantCommands: readonly LocalCommand[] = [
  connect,
  plan,
  queueing(
    'precopy',
    'precopy',
    'Copies each guest while it runs, so that its cutover transfers only the changes.',
  ),
  queueing('rehearse', 'rehearsal', 'Boots a copy of each guest in isolation, and keeps it for the cutover.'),
  queueing(
    'cutover',
    'cutover',
    'Copies each guest, shuts it down at the source, copies the changes and starts it here.',
  ),
  continuing('resume', 'Continues a paused or failed import.'),
  continuing('revert', 'Stops and disables the imported guest, and starts the source again.'),
  screenshot,
];
