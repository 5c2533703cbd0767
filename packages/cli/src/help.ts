/** Generates help text: the command list of a group and the parameter reference of a command. */
import {
  acceptsGuestName,
  argumentLabel,
  type CommandSpec,
  commandOf,
  commonOptionHelp,
  commonOptions,
} from './command.ts';
import { guestHelp } from './commands/everyday/guest-command.ts';
import { localCommands } from './commands/local-commands.ts';
import { inheritedMethod, specOf } from './local-command.ts';
import type { CliHelp, CliManifest, ParamDef, ParamHelp } from './manifest.ts';
import { wrap } from './output/width.ts';

/**
 * Default and maximum width of help text. The default applies if the terminal width is unknown, and the
 * maximum keeps lines readable.
 */
const defaultColumns = 80;
const maxColumns = 100;

export interface DescribedCommand {
  readonly spec: CommandSpec;
  readonly description: string;
  readonly aliases: readonly string[];
  readonly paramHelp: (name: string) => ParamHelp;
}

/** Returns all named commands, sorted by name. */
export function describedCommands(manifest: CliManifest, help: CliHelp): DescribedCommand[] {
  const fromRegistry = manifest.methods.flatMap((method, i): DescribedCommand[] => {
    if (method.command === undefined || localCommands.some((local) => local.spec.words === method.command))
      return [];
    const spec = commandOf(manifest, method);
    return [
      {
        spec,
        description: help.methods[i] ?? '',
        aliases: method.aliases ?? [],
        paramHelp: (name) =>
          name === 'vmid' && acceptsGuestName(spec)
            ? guestHelp.guest
            : (help.defs[method.params[name] ?? -1] ?? {}),
      },
    ];
  });
  const own = localCommands.map(
    (local): DescribedCommand => ({
      spec: specOf(manifest, local),
      description: local.description,
      aliases: [],
      paramHelp: (name) =>
        local.paramHelp[name] ?? help.defs[inheritedMethod(manifest, local)?.params[name] ?? -1] ?? {},
    }),
  );
  return [...fromRegistry, ...own].sort((a, b) => (a.spec.words < b.spec.words ? -1 : 1));
}

/** Returns the usage line of a command, such as `qm start <vmid> [OPTIONS]`. */
export function synopsis(spec: CommandSpec): string {
  const args = spec.args.map((name) =>
    spec.required.includes(name) ? argumentLabel(spec, name) : `[${argumentLabel(spec, name)}]`,
  );
  const needed = spec.required
    .filter((name) => !spec.args.includes(name))
    .map((name) => `--${name} <${valuePlaceholder(spec.params[name])}>`);
  const hasOptions = Object.keys(spec.params).some(
    (name) => !spec.args.includes(name) && !spec.required.includes(name),
  );
  return [spec.words, ...args, ...needed, ...(hasOptions ? ['[OPTIONS]'] : [])].join(' ');
}

function valuePlaceholder(def: ParamDef | undefined): string {
  if (!def) return 'value';
  if (def.enum && def.enum.length <= 8) return def.enum.join('|');
  if (def.type !== 'string') return def.type;
  if (def.format && !def.format.endsWith('-opt')) return def.format.replace(/^pve-/, '');
  return def.type;
}

/** Returns the help text of a command, including all its parameters. */
export function commandHelp(command: DescribedCommand, columns: number | undefined): string {
  const { spec } = command;
  const width = Math.min(columns ?? defaultColumns, maxColumns);
  const lines = [
    `USAGE: ${synopsis(spec)}`,
    '',
    ...wrap(command.description, width - 2).map((line) => `  ${line}`),
  ];
  if (command.aliases.length > 0) lines.push('', `  Also: ${command.aliases.join(', ')}`);
  const names = Object.keys(spec.params);
  const options = names.filter((name) => !spec.args.includes(name)).sort(byRequiredThenName(spec));
  for (const name of [...spec.args, ...options]) {
    const def = spec.params[name];
    if (def) lines.push('', ...paramLines(spec, name, def, command.paramHelp(name), width));
  }
  lines.push('', `  Common options: '${spec.words.split(' ')[0]} help options'.`);
  return `${lines.join('\n')}\n`;
}

const byRequiredThenName = (spec: CommandSpec) => (a: string, b: string) =>
  Number(spec.required.includes(b)) - Number(spec.required.includes(a)) || (a < b ? -1 : 1);

function paramLines(
  spec: CommandSpec,
  name: string,
  def: ParamDef,
  help: ParamHelp,
  width: number,
): string[] {
  const shown = spec.args.includes(name) ? argumentLabel(spec, name) : `--${name}`;
  const needed = spec.required.includes(name) && !spec.args.includes(name) ? '  (required)' : '';
  const head = `  ${shown} <${help.synopsis ? 'string' : valuePlaceholder(def)}>${rangeText(help)}${needed}`;
  const indent = ' '.repeat(8);
  const texts = [
    help.description,
    help.synopsis,
    impliedText(spec, name),
    defaultText(help),
    familyText(name, def),
  ];
  const body = texts.flatMap((text) => (text ? wrap(text, width - indent.length) : []));
  return [head, ...body.map((line) => `${indent}${line}`)];
}

function rangeText(help: ParamHelp): string {
  const { minimum, maximum } = help;
  if (minimum === undefined && maximum === undefined) return '';
  return ` (${minimum ?? ''} - ${maximum === undefined ? 'N' : maximum})`;
}

const defaultText = (help: ParamHelp): string | undefined =>
  help.default === undefined ? undefined : `Default: ${help.default}`;

function impliedText(spec: CommandSpec, name: string): string | undefined {
  if (!spec.implied.includes(name)) return undefined;
  if (name !== 'node') return 'Default: storage in the volume ID';
  return acceptsGuestName(spec) ? "Default: the guest's node" : 'Default: this node';
}

const familyText = (name: string, def: ParamDef): string | undefined =>
  def.family === undefined ? undefined : `n: 0 to ${def.family - 1}, as in --${name.replace('[n]', '0')}`;

/** Returns the help text of a group, with the synopsis and description of each command. */
export function groupHelp(
  group: string,
  commands: readonly DescribedCommand[],
  columns: number | undefined,
): string {
  const width = Math.min(columns ?? defaultColumns, maxColumns);
  const own = commands.filter((command) => command.spec.words.split(' ')[0] === group);
  const lines = [`USAGE: ${group} <COMMAND> [ARGS] [OPTIONS]`, ''];
  for (const command of own) {
    lines.push(`  ${synopsis(command.spec)}`);
    lines.push(...wrap(command.description, width - 8).map((line) => `        ${line}`));
  }
  lines.push(
    '',
    `'${group} help <COMMAND>' describes a command, '${group} help options' the options of all commands.`,
  );
  return `${lines.join('\n')}\n`;
}

/** Returns the help text for the common options and exit codes. */
export function commonHelp(columns: number | undefined): string {
  const width = Math.min(columns ?? defaultColumns, maxColumns);
  const lines = ['Common options:', ''];
  for (const [name, def] of Object.entries(commonOptions)) {
    lines.push(`  --${name}${def.type === 'boolean' ? '' : ` <${valuePlaceholder(def)}>`}`);
    const text = commonOptionHelp[name as keyof typeof commonOptionHelp];
    lines.push(...wrap(text, width - 8).map((line) => `        ${line}`));
  }
  lines.push(
    '',
    'Short: -h --help, -v --verbose, -q --quiet, -o --output-format.',
    'Write options as --key value, --key=value or -key value. Booleans can be used without a value (--onboot), with 0',
    'or 1, or as --no-onboot. You can shorten names if they remain unique (--desc). Repeat an option for several values.',
    'Everything after -- is an argument.',
    '',
    'Exit codes: 0 success (also with warnings), 255 rejected by the API or task failed, 2 incorrect usage,',
    '1 node not reachable, 130 interrupted with Ctrl-C while the task continues.',
  );
  return `${lines.join('\n')}\n`;
}
