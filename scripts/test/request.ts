/** Parses the arguments of `./ryokan test`. */
import { Problem } from '@ryokan/admin/terminal.ts';

export interface Request {
  /** A tier, area or suite, followed by path fragments. */
  readonly words: readonly string[];
  /** All options that the runner does not know, such as `-t TITLE`. */
  readonly vitestOptions: readonly string[];
  /** Options or variables may change what the tests check, so the run proves nothing for a release. */
  readonly isRestricted: boolean;
  readonly isPlanOnly: boolean;
  readonly isOnHost: boolean;
  readonly resumes: boolean;
  readonly since: string | undefined;
  /** The time from which CI's limit counts. */
  readonly startedAtMs: number;
}

const flags = ['--plan', '--host', '--resume'];
const optionsWithValue = ['--since', '--elapsed'];
const neutralVariable = /^RYOKAN_(DATA|IN_DEBIAN13|LOG_LEVEL|FUZZ_REPORT|TEST_(CACHE|SCREENS|VERBOSE))$/;

/** If an option is not one of `flags` and has no `=`, the next argument is taken as its value. */
export function parseRequest(args: readonly string[], env = process.env): Request {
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
  const hasVariables = Object.keys(env).some(
    (name) => name.startsWith('RYOKAN_') && !neutralVariable.test(name),
  );
  return {
    words,
    vitestOptions,
    isRestricted: hasVariables || vitestOptions.length > 0,
    isPlanOnly: own.has('--plan'),
    isOnHost: own.has('--host'),
    resumes: own.has('--resume'),
    since: own.get('--since'),
    startedAtMs: Date.now() - (Number.parseInt(own.get('--elapsed') ?? '', 10) || 0) * 1000,
  };
}
