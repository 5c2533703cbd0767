/** `ryokan class`. */
import { readFileSync } from 'node:fs';
import { columnLetter, rosterFields } from '@ryokan/api/display/roster-columns.ts';
import { onBehalfOfHeader, type ResultOf } from '@ryokan/api/method.ts';
import type {
  ClassMemberRow,
  ClassSummary,
  classPreview,
  classRemoval,
} from '@ryokan/api/methods/guests/classes.ts';
import type { ParamValues } from '../../arguments.ts';
import { ApiError, exitCode, LocalError, UsageError } from '../../errors.ts';
import { type LocalCommand, specOf } from '../../local-command.ts';
import { cell, machineReadableText } from '../../output/render.ts';
import { printable } from '../../output/width.ts';
import { readEndDate } from '../../run-method.ts';
import { Session } from '../../session.ts';
import type { Transport } from '../../transport.ts';
import { listGuests } from '../everyday/find-guest.ts';
import { note, runTask } from '../everyday/guest-command.ts';
import { printRows } from '../template-commands.ts';
import { dryRun, printConsequences } from './consequences.ts';

type Preview = ResultOf<typeof classPreview>;

interface Invocation {
  readonly session: Session;
  readonly words: string;
  readonly params: ParamValues;
  /** Exits unless the user agrees, or has passed --yes. */
  confirm(question: string): Promise<void>;
}

interface Definition {
  readonly method: string;
  readonly args: readonly string[];
  readonly description: string;
  readonly required?: readonly string[];
  readonly asks?: true;
  run(invocation: Invocation): Promise<number>;
}

/** Returns a session whose requests have the permissions of `user`. */
function sessionOf(session: Session, user: string): Session {
  const { api } = session;
  const transport: Transport = {
    call: (verb, path, params, options) =>
      api.call(verb, path, params, { ...options, headers: { [onBehalfOfHeader]: encodeURIComponent(user) } }),
    events: (...args) => api.events(...args),
    stream: (...args) => api.stream(...args),
  };
  const system = { ...session.system, connect: () => transport };
  return new Session(system, session.dataDir, session.output, session.rawOptions);
}

function classCommand(verb: string, definition: Definition): LocalCommand {
  const { method, args, description, required = [], asks } = definition;
  const words = `ryokan class ${verb}`;
  const takesRoster = ['classes.apply', 'classes.preview'].includes(method);
  const command: LocalCommand = {
    spec: {
      words,
      args,
      params: {
        as: { type: 'string', format: 'pve-userid' },
        ...(asks ? { yes: { type: 'boolean' } } : {}),
        ...(takesRoster ? { roster: { type: 'string' } } : {}),
      },
      required: [...args.filter((name) => name !== 'member'), ...required],
      implied: [],
    },
    inherits: { method, except: method === 'classes.apply' ? ['digest', 'create'] : ['digest', 'node'] },
    description,
    paramHelp: {
      as: { description: "Act with the permissions of this user, such as the class's teacher." },
      ...(asks ? { yes: { description: 'Do not ask.' } } : {}),
      ...(takesRoster ? { roster: { description: 'CSV or .xlsx file with one member per row.' } } : {}),
    },
    plain: true,
    run(own, parsed) {
      const { as, yes, ...params } = parsed.params;
      const session = as === undefined ? own : sessionOf(own, String(as));
      if (typeof params.end === 'string') params.end = readEndDate(specOf(own.manifest, command), params.end);
      if (typeof params.roster === 'string') params.roster = readRoster(params.roster, words);
      const confirm = async (question: string) => {
        if (yes === '1') return;
        const { askLine } = session.system;
        if (!askLine)
          throw new UsageError('nothing was changed. Without a terminal, confirm with --yes', words);
        if (!/^y(es)?$/i.test((await askLine(`${question} (yes/no)? `)).trim().normalize('NFKC')))
          throw new LocalError('nothing was changed');
      };
      return definition.run({ session, words, params, confirm });
    },
  };
  return command;
}

function readRoster(path: string, words: string): string {
  try {
    return readFileSync(path).toString('base64');
  } catch {
    throw new UsageError(`--roster: cannot read ${path}`, words);
  }
}

const query = async <T>({ api }: Session, name: string, params: ParamValues = {}): Promise<T> =>
  (await api.call('GET', `/cluster/classes${name && `/${name}`}`, params)).data as T;

const findClass = async (session: Session, { poolid }: ParamValues): Promise<ClassSummary | undefined> =>
  (await query<ClassSummary[]>(session, '')).find((entry) => entry.poolid === poolid);

/** Addresses the node of the class, where its guests are created. */
async function requestOf(session: Session, action: string, { node, ...params }: ParamValues) {
  const target = String(node ?? (await findClass(session, params))?.node ?? session.localNode);
  const path = `/nodes/${encodeURIComponent(target)}/classes${action && `/${action}`}`;
  return [session, 'POST', path, params] as const;
}

const runOnClass = async (session: Session, action: string, params: ParamValues): Promise<number> =>
  runTask(...(await requestOf(session, action, params)));

const dateOf = ({ output }: Session, end: unknown): string =>
  cell(end, { name: 'end', renderer: 'timestamp' }, output.human);

async function readPreview({ api, manifest }: Session, params: ParamValues): Promise<Preview> {
  const accepted = specOf(manifest, previewCommand).params;
  const own = Object.entries(params).filter(([name]) => name in accepted);
  return (await api.call('POST', '/cluster/classes/preview', Object.fromEntries(own))).data as Preview;
}

/** Returns the options that read the file as the preview has, so that the user sees which one to change. */
function optionsOf({ sheet, 'header-row': header, columns, fields }: NonNullable<Preview['layout']>): string {
  const mapped = rosterFields.flatMap((field) => {
    const found = columns.find(({ column }) => column === fields[field]);
    return found ? `--${field}-column ${columnLetter(found.column)} (${found.heading || found.example})` : [];
  });
  return [...(sheet ? [`--roster-sheet ${sheet}`] : []), `--header-row ${header}`, ...mapped].join(', ');
}

/** The node's messages name no options, because the Web UI shows them too. */
const rowOptionsOf = ({ row, question }: Preview['errors'][number]): string =>
  row === undefined ? '' : ` (--skip-rows ${row}${question ? ` or --keep-rows ${row}` : ''})`;

const layoutOptions = `These options choose how the file is read: --roster-encoding, --roster-sheet, --header-row, ${rosterFields.map((field) => `--${field}-column`).join(', ')}\n`;

/** Prints a preview, and throws if the roster has errors. */
async function showPreview(session: Session, preview: Preview): Promise<void> {
  const { members, leaving, ignored, errors, warnings, layout } = preview;
  if (layout?.rows.length) note(session, `Read with ${printable(optionsOf(layout))}`);
  if (session.output.format === 'text' && !session.output.quiet)
    await printRows(session, members, ['ROW', 'LOGIN', 'NAME', 'ACCOUNT'], (row) => [
      String(row.row),
      String(row.userid),
      String(row.name),
      row.new ? 'new' : 'exists',
    ]);
  for (const { row, text } of ignored) note(session, `Row ${row} is not a member: ${printable(text)}`);
  for (const user of leaving) note(session, `${user} is no longer listed, and loses access.`);
  const problems = [...warnings, ...errors];
  for (const problem of problems)
    session.system.err(`${printable(problem.message)}${rowOptionsOf(problem)}\n`);
  if (problems.length > 0) session.system.err(layoutOptions);
  if (errors.length > 0) throw new ApiError(400, 'the roster has errors, so nothing was changed');
}

async function apply({ session, params, confirm }: Invocation): Promise<number> {
  if (params.roster !== undefined) {
    await showPreview(session, await readPreview(session, params));
    if (session.system.askLine) await confirm('Apply this roster');
  }
  return runOnClass(session, '', params);
}

async function show({ session, params }: Invocation): Promise<number> {
  const members = await query<ClassMemberRow[]>(session, 'members', params);
  const guests = new Map((await listGuests(session)).map((guest) => [guest.vmid, guest]));
  const rows = members.flatMap(({ guests: own, ...member }): Record<string, unknown>[] =>
    own.length === 0
      ? [member]
      : own.map((guest) => {
          const { name, status, node } = guests.get(guest.vmid) ?? {};
          return { ...member, ...guest, guest: name, status, node };
        }),
  );
  const columns = ['member', 'name', 'state', 'vmid', 'guest', 'status', 'network', 'port'];
  const titles = [...columns, 'end'].map((title) => title.toUpperCase());
  return printRows(session, rows, titles, (row) => [
    ...columns.map((name) => String(row[name] ?? '')),
    dateOf(session, row.end),
  ]);
}

async function remove({ session, params, confirm }: Invocation): Promise<number> {
  const { items, digest } = await query<ResultOf<typeof classRemoval>>(session, 'removal', params);
  const linesOf = (kept: 0 | 1) =>
    items
      .filter((item) => item.kept === kept)
      .map(({ kind, id, name }) => `  ${kind} ${id}${name ? ` (${printable(name)})` : ''}\n`)
      .join('');
  session.system.err(
    `This removes the following, with all disks and snapshots. Backups are kept.\n${linesOf(0)}`,
  );
  if (linesOf(1))
    session.system.err(`These are kept, because they do not belong to the class alone:\n${linesOf(1)}`);
  await confirm('Remove');
  return runOnClass(session, 'remove', { ...params, digest });
}

const action = (verb: string, description: string, question?: string, required?: string[]) =>
  classCommand(verb, {
    method: `classes.${verb}`,
    args: ['poolid', 'member'],
    description,
    required,
    ...(question ? { asks: true } : {}),
    async run({ session, params, confirm }) {
      if (verb === 'reset' && session.system.askLine)
        printConsequences(session, [await dryRun(...(await requestOf(session, verb, params)))]);
      if (question)
        await confirm(
          `${question} ${[params.member ?? `all members of ${params.poolid}`].flat().join(', ')}`,
        );
      return runOnClass(session, verb, params);
    },
  });

const previewCommand = classCommand('preview', {
  method: 'classes.preview',
  args: ['poolid'],
  required: ['roster'],
  description:
    'Shows how a roster file is read, the members that it gives a class, and the row of each error. Changes nothing.',
  async run({ session, params }) {
    const preview = await readPreview(session, params);
    session.system.out((await machineReadableText(preview, session.output.format)) ?? '');
    await showPreview(session, preview);
    return exitCode.ok;
  },
});

export const classCommands: readonly LocalCommand[] = [
  classCommand('list', {
    method: 'classes.list',
    args: [],
    description: 'Lists the classes.',
    run: async ({ session }) =>
      printRows(
        session,
        await query<ClassSummary[]>(session, ''),
        ['CLASS', 'TEACHER', 'MEMBERS', 'INCOMPLETE', 'IMAGES', 'END'],
        (row) => [
          ...[row.poolid, row.teacher, row.members, row.incomplete, row.image].map((value) =>
            String(value ?? ''),
          ),
          dateOf(session, row.end),
        ],
      ),
  }),
  classCommand('show', {
    method: 'classes.members',
    args: ['poolid'],
    description: 'Lists the members of a class with their guests.',
    run: show,
  }),
  previewCommand,
  classCommand('create', {
    method: 'classes.apply',
    args: ['poolid'],
    asks: true,
    description:
      'Creates a class. The limits apply to each member. Example: ryokan class create linux101 --roster names.csv --image debian-13',
    async run({ params, ...invocation }) {
      const { session, words } = invocation;
      // Refuse before the question. The node checks again, because the class may be created meanwhile.
      if (await findClass(session, params))
        throw new UsageError(
          `class '${params.poolid}' exists. Change or complete it with 'ryokan class apply'`,
          words,
        );
      return apply({ ...invocation, params: { ...params, create: '1' } });
    },
  }),
  classCommand('apply', {
    method: 'classes.apply',
    args: ['poolid'],
    asks: true,
    description:
      'Changes a class, follows its group, and completes an interrupted run. Deletes no guest or account.',
    run: apply,
  }),
  classCommand('logins', {
    method: 'classes.logins',
    args: ['poolid', 'member'],
    description: 'Prints the logins, initial passwords and SSH commands of the members as CSV.',
    async run({ session, params }) {
      session.system.out((await query<{ csv: string }>(session, 'logins', params)).csv);
      return exitCode.ok;
    },
  }),
  action('start', 'Starts the guests of some members, or of all.'),
  action('shutdown', 'Shuts down the guests of some members, or of all.'),
  action(
    'reset',
    'Moves the guests of some members, or of all, to the trash, and creates them again from the images.',
    'Remove and recreate the guests of',
  ),
  action('extend', 'Changes the end date of some members, or of the class.', undefined, ['end']),
  action(
    'password',
    'Gives some members, or all, new passwords. Accounts of the class lose their API tokens, second factors and saved SSH keys.',
    'Replace the password of',
  ),
  classCommand('remove', {
    method: 'classes.remove',
    args: ['poolid', 'member'],
    asks: true,
    description:
      'Lists what a class has created for some members, or for all, and deletes it after a confirmation.',
    run: remove,
  }),
];
