/** Help text for `pvesh` and usage information for API paths. */
import type { CommandSpec } from '../command.ts';
import { UsageError } from '../errors.ts';
import { commandHelp, type DescribedCommand, synopsis } from '../help.ts';
import type { CliHelp, CliMethod } from '../manifest.ts';
import { methodsAt } from '../manifest.ts';
import type { Session } from '../session.ts';
import { methodAt, type PveshVerb, pathSpec, pveshVerbs } from './pvesh.ts';

const usageParams: CommandSpec['params'] = {
  command: { type: 'string', enum: Object.keys(pveshVerbs) },
  returns: { type: 'boolean' },
};

const paramDescriptions: Readonly<Record<string, string>> = {
  api_path: "API path, such as /nodes/localhost/qemu. 'localhost' is this node.",
  command: 'Show only this method.',
  returns: 'Also show the kind and the fields of the result.',
};

const verbSpec = (verb: string, open: boolean): CommandSpec => ({
  words: `pvesh ${verb}`,
  args: ['api_path'],
  params: { api_path: { type: 'string' }, ...(verb === 'usage' ? usageParams : {}) },
  required: ['api_path'],
  implied: [],
  ...(open ? { open: true } : {}),
});

const describeVerb = (verb: string, open: boolean, description: string): DescribedCommand => ({
  spec: verbSpec(verb, open),
  description,
  aliases: [],
  paramHelp: (name) => ({ description: paramDescriptions[name] ?? '' }),
});

export const pveshCommands: readonly DescribedCommand[] = [
  describeVerb('get', true, 'Calls GET on a path. Options are the parameters of the method.'),
  describeVerb('create', true, 'Calls POST on a path, to create or start an object.'),
  describeVerb('set', true, 'Calls PUT on a path, to change an object.'),
  describeVerb('delete', true, 'Calls DELETE on a path.'),
  describeVerb(
    'ls',
    false,
    'Lists the entries below a path. D: directory, r: get, w: set, c: create, d: delete.',
  ),
  describeVerb('usage', false, 'Shows the methods of a path. With --verbose, also shows all parameters.'),
];

export interface UsageOptions {
  readonly verb?: PveshVerb | undefined;
  readonly returns?: boolean;
  readonly verbose: boolean;
  readonly columns: number | undefined;
}

/**
 * Returns the synopsis of each method on a path. With `verbose`, returns the full help including all
 * parameters.
 */
export function pveshUsage(
  session: Pick<Session, 'manifest'>,
  help: CliHelp,
  path: string,
  options: UsageOptions,
): string {
  const { manifest } = session;
  const verbs = options.verb ? [options.verb] : (Object.keys(pveshVerbs) as PveshVerb[]);
  if (options.verb) methodAt(session, options.verb, path);
  const matches = methodsAt(manifest, path);
  if (matches.length === 0) throw new UsageError(`there is no path '${path}' in the API`);
  const texts = verbs.flatMap((verb) => {
    const match = matches.find((candidate) => candidate.method.verb === pveshVerbs[verb]);
    if (!match) return [];
    const spec = pathSpec(session, verb, path, match);
    const result = options.returns ? `RETURNS: ${JSON.stringify(match.method.result, null, 2)}\n` : '';
    if (!options.verbose) return [`USAGE: ${synopsis(spec)}\n${result}`];
    return [
      commandHelp(describedMethod(manifest.methods, help, match.method, spec), options.columns) + result,
    ];
  });
  return texts.join(options.verbose ? '\n' : '');
}

function describedMethod(
  methods: readonly CliMethod[],
  help: CliHelp,
  method: CliMethod,
  spec: CommandSpec,
): DescribedCommand {
  return {
    spec,
    description: help.methods[methods.indexOf(method)] ?? '',
    aliases: method.command === undefined ? [] : [method.command],
    paramHelp: (name) => help.defs[method.params[name] ?? -1] ?? {},
  };
}
