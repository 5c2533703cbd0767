/**
 * `qm showcmd` prints the QEMU command line for the next start, quoted so that it can be pasted into a shell.
 */

import { shellQuoted } from '@ryokan/api/command-line/shell-quoted.ts';
import { exitCode } from '../errors.ts';
import { type LocalCommand, singleParam } from '../local-command.ts';

export const showCommand: LocalCommand = {
  spec: {
    words: 'qm showcmd',
    args: ['vmid'],
    params: {
      vmid: { type: 'integer', format: 'pve-vmid' },
      pretty: { type: 'boolean' },
      snapshot: { type: 'string', format: 'pve-configid' },
    },
    required: ['vmid'],
    implied: [],
  },
  description: 'Prints the QEMU command line for the next start. Nothing is started.',
  paramHelp: {
    vmid: { description: 'The unique ID of the guest.' },
    pretty: { description: 'Print each option on a separate line.' },
    snapshot: { description: 'Use the configuration of this snapshot.' },
  },
  run: async (session, parsed) => {
    const vmid = encodeURIComponent(singleParam(parsed, 'vmid') ?? '');
    const path = `/nodes/${encodeURIComponent(session.localNode)}/qemu/${vmid}/command-line`;
    const snapshot = singleParam(parsed, 'snapshot');
    const { data } = await session.api.call('GET', path, snapshot === undefined ? {} : { snapshot });
    const words = Array.isArray(data) ? data.map(String) : [];
    session.system.out(`${shellLine(words, singleParam(parsed, 'pretty') === '1')}\n`);
    return exitCode.ok;
  },
};

function shellLine(words: readonly string[], pretty: boolean): string {
  const separator = (word: string) => (pretty && word.startsWith('-') ? ' \\\n  ' : ' ');
  return words.map((word, index) => (index === 0 ? '' : separator(word)) + shellWord(word)).join('');
}

const shellWord = (word: string): string => (/^[\w@%+=:,./-]+$/.test(word) ? word : shellQuoted(word));
