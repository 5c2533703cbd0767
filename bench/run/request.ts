/** Parses the arguments of `./ryokan bench`. */
import { Problem, parseOptions } from '@ryokan/admin/terminal.ts';
import { selection } from './selection.ts';

export interface Request {
  readonly names: readonly string[];
  /** Time limits apply, because the durations of the selection are known. */
  readonly isSelection: boolean;
  readonly against: string | undefined;
  readonly needsDebian13: boolean;
  readonly publishes: boolean;
  readonly resumes: boolean;
}

/** The names of all benchmarks, and of those that support `--against`. */
export interface Available {
  readonly alone: readonly string[];
  readonly sideBySide: readonly string[];
}

export function parseRequest(args: readonly string[], available: Available, env = process.env): Request {
  const options = {
    only: { type: 'string', multiple: true },
    against: { type: 'string' },
    debian13: { type: 'boolean' },
    publish: { type: 'boolean' },
    resume: { type: 'boolean' },
  } as const;
  const { values, positionals } = parseOptions(args, options, true);
  const { against, debian13 = false, publish = false, resume = false } = values;
  const requested = [...positionals, ...(values.only ?? [])];
  const known = against === undefined ? available.alone : available.sideBySide;
  const unknown = requested.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    const kind = against === undefined ? '' : ' for --against';
    throw new Problem(`there is no benchmark '${unknown}'${kind}; there are: ${known.join(', ')}`, 2);
  }
  const hasSettings = Object.keys(env).some((name) => name.startsWith('RYOKAN_BENCH_'));
  const isSelection = requested.length === 0 && against === undefined && !hasSettings;
  if (publish && !isSelection)
    throw new Problem(
      '--publish runs the whole selection; omit names, --against and RYOKAN_BENCH_ variables',
      2,
    );
  if (resume && !publish) throw new Problem('--resume needs --publish', 2);
  const defaults = against === undefined ? Object.keys(selection) : known;
  return {
    names: requested.length > 0 ? requested : defaults,
    isSelection,
    against,
    needsDebian13: debian13 || publish,
    publishes: publish,
    resumes: resume,
  };
}
