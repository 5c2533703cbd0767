/**
 * Converts the program settings of an OCI image to container options. Source: OCI image specification,
 * config.
 */
import type { ContainerTree } from '../setup/tree.ts';

export interface ContainerProgram {
  /**
   * Value of the `entrypoint` option, a command line that LXC splits at spaces. Undefined if the image
   * specifies no program.
   */
  readonly entrypoint?: string;
  /** Value of the `env` option: NUL-separated `NAME=value` pairs. */
  readonly env?: string;
  /** Raw LXC keys for the working directory, user and stop signal. */
  readonly lxc: readonly (readonly [key: string, value: string])[];
  /** Descriptions of the settings that could not be converted. */
  readonly problems: readonly string[];
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: options must not contain control characters
const plain = /^[^\x00-\x08\x0a-\x1f\x7f]*$/;

/**
 * Converts an image's unvalidated `config`. `tree` is the unpacked root file system, which is used to resolve
 * user names.
 */
export function containerProgram(config: unknown, tree: ContainerTree): ContainerProgram {
  const fields = (typeof config === 'object' && config !== null ? config : {}) as Record<string, unknown>;
  const problems: string[] = [];
  const entrypoint = commandLine([...texts(fields.Entrypoint), ...texts(fields.Cmd)], tree);
  if (entrypoint === undefined)
    problems.push('its program has words with blanks, and it has no /bin/sh to take them');
  const env = texts(fields.Env).filter((variable) => /^\w+=/.test(variable) && plain.test(variable));
  if (env.length < texts(fields.Env).length)
    problems.push('some variables of its environment are not plain text');
  const user = userOf(text(fields.User), tree);
  if (user === undefined)
    problems.push(`its user '${text(fields.User).slice(0, 100)}' is not in it: it runs as root`);
  const folder = text(fields.WorkingDir);
  const signal = /^(SIG[A-Z0-9+-]+|\d+)$/.exec(text(fields.StopSignal))?.[0];
  return {
    ...(entrypoint ? { entrypoint } : {}),
    ...(env.length === 0 ? {} : { env: env.join('\0') }),
    lxc: [
      ...(folder.startsWith('/') && folder !== '/' && plain.test(folder)
        ? [['lxc.init.cwd', folder] as const]
        : []),
      ...(user && user.uid !== '0' ? [['lxc.init.uid', user.uid] as const] : []),
      ...(user && user.gid !== '0' ? [['lxc.init.gid', user.gid] as const] : []),
      // LXC sends SIGPWR by default, which only init systems treat as a shutdown request.
      ['lxc.signal.halt', signal ?? 'SIGTERM'],
    ],
    problems,
  };
}

const text = (value: unknown): string => (typeof value === 'string' ? value : '');
const texts = (value: unknown): string[] => (Array.isArray(value) ? value.map(text) : []);

/** Path of the wrapper script for a command whose arguments contain spaces. */
const script = '/.oci-program';

/**
 * Returns the value for lxc.init.cmd. LXC splits it at spaces and does not support quoting (tested with
 * 5.0.2), so arguments that need quoting go through a wrapper script in the container.
 */
function commandLine(argv: readonly string[], tree: ContainerTree): string | undefined {
  if (argv.every((word) => /^[^\s'"]+$/.test(word) && plain.test(word))) return argv.join(' ');
  if (tree.kind('/bin/sh') === undefined) return undefined;
  const quoted = argv.map((word) => `'${word.replaceAll("'", "'\\''")}'`);
  tree.write(script, `#!/bin/sh\nexec ${quoted.join(' ')}\n`, { mode: 0o755 });
  return script;
}

/**
 * Resolves `user[:group]`, where each part is a name or a numeric ID. Returns undefined if a name does not
 * exist in the container.
 */
function userOf(value: string, tree: ContainerTree): { uid: string; gid: string } | undefined {
  const [user = '', group] = value.split(':');
  if (user === '') return { uid: '0', gid: '0' };
  const [uid, primary = '0'] = entry(tree, '/etc/passwd', user) ?? (/^\d+$/.test(user) ? [user] : []);
  if (uid === undefined) return undefined;
  if (group === undefined || group === '') return { uid, gid: primary };
  const gid = /^\d+$/.test(group) ? group : entry(tree, '/etc/group', group)?.[0];
  return gid === undefined ? undefined : { uid, gid };
}

/** Returns the numeric IDs of a passwd(5) or group(5) entry, looked up by name or by ID. */
function entry(tree: ContainerTree, path: string, name: string): string[] | undefined {
  const lines = (tree.read(path) ?? '').split('\n').map((line) => line.split(':'));
  const found = lines.find(([first]) => first === name) ?? lines.find(([, , id]) => id === name);
  const numbers = found?.slice(2, 4) ?? [];
  return numbers[0] !== undefined && /^\d+$/.test(numbers[0])
    ? numbers.filter((field) => /^\d+$/.test(field))
    : undefined;
}
