/**
 * Command definition used by the parser, help and completion. It is either derived from an API method or
 * written by hand.
 */
import type { CliManifest, CliMethod, ParamDef, Params } from './manifest.ts';
import { paramsOf } from './manifest.ts';

export interface CommandSpec {
  /** Full command name, such as `qm start` or `pvesh get`. */
  readonly words: string;
  /** Names of the positional parameters. */
  readonly args: readonly string[];
  readonly params: Params;
  readonly required: readonly string[];
  /** Parameters that are inferred if omitted: the node, and the storage of a volume. */
  readonly implied: readonly string[];
  readonly open?: boolean;
  /** Parameters by their one-letter names. */
  readonly short?: Readonly<Record<string, string>>;
  /** The last positional parameter is another program's command line, so options end at its first word. */
  readonly endsWithCommand?: boolean;
  /** The command starts a task, which the CLI follows. */
  readonly task?: boolean;
}

/** The format of a parameter that takes the name or the VMID of a guest. */
export const guestFormat = 'guest-name';
export const guestParam = { type: 'string', format: guestFormat } as const satisfies ParamDef;

/** Returns true if the parameter `vmid` also takes a name. */
export const acceptsGuestName = ({ params }: CommandSpec): boolean => params.vmid?.format === guestFormat;

/** Returns a positional parameter as help and errors show it, such as `<vmid>`. */
export const argumentLabel = ({ params }: CommandSpec, name: string): string =>
  `<${params[name]?.format === guestFormat ? 'guest' : name}>`;

/** Options that every command accepts. A command parameter with the same name takes precedence. */
export const commonOptions = {
  'output-format': { type: 'string', enum: ['text', 'json', 'json-pretty', 'yaml'] },
  noborder: { type: 'boolean' },
  noheader: { type: 'boolean' },
  'human-readable': { type: 'boolean' },
  quiet: { type: 'boolean' },
  verbose: { type: 'boolean' },
  limit: { type: 'integer' },
  detach: { type: 'boolean' },
  data: { type: 'string' },
  help: { type: 'boolean' },
} as const satisfies Record<string, ParamDef>;

export type CommonOption = keyof typeof commonOptions;

export const commonOptionHelp: Readonly<Record<CommonOption, string>> = {
  'output-format': 'Output format. Default: text.',
  noborder: 'Print tables without borders.',
  noheader: 'Print tables without column headers.',
  'human-readable': 'Print human-readable sizes, times and percentages (text only). Default: 1.',
  quiet: 'Print only errors, no results and no task log.',
  verbose: 'Print more details, if the command supports it.',
  limit: 'Maximum number of rows in lists.',
  detach: 'Print the UPID of the task without waiting for the task.',
  data: 'Data folder of the node. Default: $RYOKAN_DATA or /var/lib/ryokan.',
  help: 'Show the help of the command.',
};

/** Single-character aliases of the common options. */
export const shortOptions: Readonly<Record<string, CommonOption>> = {
  h: 'help',
  '?': 'help',
  v: 'verbose',
  q: 'quiet',
  o: 'output-format',
};

/**
 * Returns the command spec for an API method. A method without a CLI command name is named by its verb and
 * path.
 */
export function commandOf(manifest: CliManifest, method: CliMethod): CommandSpec {
  const args = method.args ?? [];
  // An optional node is a setting of the object, which the local node must not overwrite.
  const implied = ['node'].filter((name) => method.required?.includes(name) && !args.includes(name));
  if ('volume' in method.params && 'storage' in method.params && !args.includes('storage')) {
    implied.push('storage');
  }
  // The commands of Proxmox VE take only VMIDs. Without `node`, the VMID can be that of a guest at another site.
  const namesGuest =
    method.command?.startsWith('ryokan ') && args.includes('vmid') && implied.includes('node');
  return {
    words: method.command ?? `${method.verb} ${method.path}`,
    args,
    params: { ...paramsOf(manifest, method), ...(namesGuest ? { vmid: guestParam } : {}) },
    required: (method.required ?? []).filter((name) => !implied.includes(name)),
    implied,
    ...(method.open ? { open: true } : {}),
    ...(method.task ? { task: true } : {}),
  };
}
