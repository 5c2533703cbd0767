/** `ryokan cp` copies files between this node and a guest, without a network or a login. */
import { statSync } from 'node:fs';
import { exitCode, LocalError, UsageError } from '../../../errors.ts';
import { type LocalCommand, singleParam } from '../../../local-command.ts';
import { findGuest } from '../find-guest.ts';

const words = 'ryokan cp';

/** As with scp, a colon after a slash belongs to a local path. */
function inGuest(text: string): { readonly name: string; readonly path: string } | undefined {
  const [, name, path = ''] = /^([^/:]+):(.*)$/s.exec(text) ?? [];
  if (name === undefined) return undefined;
  if (path.startsWith('/')) return { name, path };
  throw new UsageError(`a path in a guest begins with a slash, as in ${name}:/root/${path}`, words);
}

export const cpCommand: LocalCommand = {
  spec: {
    words,
    args: ['source', 'target'],
    params: {
      source: { type: 'string', format: 'file' },
      target: { type: 'string', format: 'file' },
      recursive: { type: 'boolean' },
    },
    required: ['source', 'target'],
    implied: [],
  },
  description:
    'Copies a file into or out of a guest. A VM needs the guest agent. Example: ryokan cp demo:/etc/hosts .',
  paramHelp: {
    source: { description: 'A path on this node, or NAME:/PATH in a guest on any node.' },
    target: {
      description: 'The same. Existing files are replaced, and the copy goes into an existing folder.',
    },
    recursive: { description: 'Copy a folder with its contents. -r works too.' },
  },
  async run(session, parsed) {
    const [source = '', target = ''] = ['source', 'target'].map((name) => singleParam(parsed, name));
    const isRecursive = singleParam(parsed, 'recursive') === '1';
    const [from, to] = [inGuest(source), inGuest(target)];
    if (from && !to && target !== '') {
      const { copyFromGuest } = await import('./from-guest.ts');
      await copyFromGuest(session, await findGuest(session, from.name), from.path, target, isRecursive);
      return exitCode.ok;
    }
    if (from || !to)
      throw new UsageError('one path must be on this node, and the other in a guest, as NAME:/PATH', words);
    const stats = statSync(source, { throwIfNoEntry: false });
    if (!stats) throw new LocalError(`'${source}' does not exist`);
    if (stats.isDirectory() && !isRecursive)
      throw new UsageError(`'${source}' is a folder. Add -r to copy it`, words);
    const { copyToGuest } = await import('./to-guest.ts');
    await copyToGuest(session, await findGuest(session, to.name), source, to.path);
    return exitCode.ok;
  },
};
