/** Parses the arguments of `./ryokan test`. */
import { Problem } from '@ryokan/admin/terminal.ts';

export interface Shard {
  /** Starts at 1. */
  readonly index: number;
  readonly count: number;
}

export interface Request {
  /** A command, tier, area or suite, followed by path fragments. */
  readonly words: readonly string[];
  /** All options that the runner does not know, such as `-t TITLE`. */
  readonly vitestOptions: readonly string[];
  /** The options and variables that may change what the tests check. Such a run is never a full pass. */
  readonly restriction: string | undefined;
  readonly isPlanOnly: boolean;
  readonly isOnHost: boolean;
  readonly resumes: boolean;
  readonly acceptsSkips: boolean;
  readonly budgetSeconds: number | undefined;
  readonly shard: Shard | undefined;
  readonly since: string | undefined;
  /** The time from which the budget counts. */
  readonly startedAtMs: number;
}

const flags = ['--plan', '--host', '--resume', '--accept-skips'];
const optionsWithValue = ['--budget', '--shard', '--since', '--elapsed'];
const neutralVariable = /^RYOKAN_(DATA|IN_DEBIAN13|LOG_LEVEL|FUZZ_REPORT|TEST_(CACHE|SCREENS|VERBOSE))$/;

export function parseRequest(args: readonly string[], env = process.env): Request {
  const { words, own, vitestOptions } = splitArguments(args);
  const [command = '', extra] = words;
  if (['changed', 'ci', 'durations', 'save'].includes(command) && extra !== undefined)
    throw new Problem(`'test ${command}' takes no path, but got '${extra}'`, 2);
  if (['status', 'durations', 'save'].includes(command) && vitestOptions.length > 0)
    throw new Problem(`'test ${command}' has no option '${vitestOptions[0]}'`, 2);
  const variables = Object.keys(env).filter(
    (name) => name.startsWith('RYOKAN_') && !neutralVariable.test(name),
  );
  return {
    words,
    vitestOptions,
    restriction: [...variables, ...vitestOptions].join(' ') || undefined,
    isPlanOnly: own.has('--plan'),
    isOnHost: own.has('--host'),
    resumes: own.has('--resume'),
    acceptsSkips: own.has('--accept-skips'),
    budgetSeconds: parseSeconds(own.get('--budget')),
    shard: parseShard(own.get('--shard')),
    since: own.get('--since'),
    startedAtMs: Date.now() - (parseSeconds(own.get('--elapsed')) ?? 0) * 1000,
  };
}

/** If an option is not one of `flags` and has no `=`, the next argument is taken as its value. */
function splitArguments(args: readonly string[]) {
  const words: string[] = [];
  const vitestOptions: string[] = [];
  const own = new Map<string, string>();
  const rest = [...args];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    const [name = '', inline] = arg.split(/=(.*)/);
    if (!arg.startsWith('-')) words.push(arg);
    else if (flags.includes(arg)) own.set(arg, '');
    else if (optionsWithValue.includes(name)) {
      const value = inline ?? rest.shift();
      if (!value) throw new Problem(`${name} needs a value; './ryokan help' shows the usage`, 2);
      own.set(name, value);
    } else
      vitestOptions.push(arg, ...rest.splice(0, inline === undefined && !rest[0]?.startsWith('--') ? 1 : 0));
  }
  return { words, own, vitestOptions };
}

function parseSeconds(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  const [, amount, unit] = /^(\d+(?:\.\d+)?)([smh])$/.exec(text) ?? [];
  if (!unit) throw new Problem(`'${text}' is not a duration; write it like 90s, 40m or 2h`, 2);
  return Number(amount) * 60 ** 'smh'.indexOf(unit);
}

function parseShard(text: string | undefined): Shard | undefined {
  if (text === undefined) return undefined;
  const [, index = 0, count = 0] = /^(\d{1,3})\/(\d{1,3})$/.exec(text)?.map(Number) ?? [];
  if (index < 1 || index > count)
    throw new Problem(`'${text}' is not a shard; write 2/3 for the second of three parts`, 2);
  return { index, count };
}
