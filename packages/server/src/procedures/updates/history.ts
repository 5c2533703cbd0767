/** Reads the transactions and the terminal output that apt records in /var/log/apt. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify, stripVTControlCharacters } from 'node:util';
import { gunzip } from 'node:zlib';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptHistory } from '@ryokan/api/methods/node/package-history.ts';
import { msg } from '@ryokan/api/text.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import { hideCredentials } from '../../util/url-credentials.ts';
import { parseStanzas, type Stanza, terminalLines } from './apt.ts';

export type Transaction = ResultOf<typeof nodeAptHistory>[number];
type Change = Transaction['packages'][number];
type Filter = Omit<ParamsOf<typeof nodeAptHistory>, 'node'>;

export interface TransactionId {
  readonly 'start-time': number;
  readonly 'start-index'?: number | undefined;
}

const actions: Readonly<Record<string, Change['action']>> = {
  Install: 'install',
  Reinstall: 'reinstall',
  Upgrade: 'upgrade',
  Downgrade: 'downgrade',
  Remove: 'remove',
  Purge: 'purge',
  Disappeared: 'disappear',
};

export async function readMaybeCompressed(path: string): Promise<string> {
  const bytes = await readFile(path);
  return (path.endsWith('.gz') ? await promisify(gunzip)(bytes) : bytes).toString('utf8');
}

/** apt writes local time, such as `2026-01-31  14:05:09`. */
const secondsOf = (date: string): number => Date.parse(date.trim().replace(/\s+/, 'T')) / 1000;

export class AptHistory {
  constructor(private readonly folder = '/var/log/apt') {}

  /** Returns the newest transaction first. If apt is running, an unfinished last transaction is marked as running. */
  async list(
    { since = 0, until = Infinity, limit, package: name }: Filter,
    isRunning = false,
  ): Promise<Transaction[]> {
    const all: Transaction[] = [];
    for await (const text of this.logs('history.log')) {
      for (const stanza of parseStanzas(text)) {
        const time = secondsOf(stanza['Start-Date'] ?? '');
        if (Number.isNaN(time)) continue;
        const previous = all.at(-1);
        all.push(
          transactionOf(stanza, time, previous?.['start-time'] === time ? previous['start-index'] + 1 : 0),
        );
      }
    }
    const last = all.at(-1);
    if (last && isRunning && last['end-time'] === undefined) last.running = 1;
    return all
      .filter((entry) => entry['start-time'] >= since && entry['start-time'] <= until)
      .filter(({ packages }) => !name || packages.some((change) => change.package === name.split(':')[0]))
      .reverse()
      .slice(0, limit || undefined);
  }

  async require({ 'start-time': time, 'start-index': index = 0 }: TransactionId): Promise<Transaction> {
    const found = (await this.list({ since: time, until: time })).find(
      (entry) => entry['start-index'] === index,
    );
    if (!found) throw noTransaction(time);
    return found;
  }

  async terminalOutput(
    { 'start-time': time, 'start-index': index = 0 }: TransactionId,
    styled = false,
  ): Promise<string> {
    const matches: string[] = [];
    for await (const text of this.logs('term.log'))
      for (const part of text.split(/^Log started: /m))
        if (secondsOf(part.split('\n', 1)[0] ?? '') === time) matches.push(part);
    const part = matches[index];
    if (part === undefined) throw noTransaction(time);
    const lines = terminalLines(part.replace(/^Log ended: .*/ms, '')).slice(1);
    const output = hideCredentials(lines.join('\n'));
    return styled ? output : stripVTControlCharacters(output);
  }

  /** Yields the rotated copies of a log and then the log itself, oldest first. */
  private async *logs(name: string): AsyncGenerator<string> {
    const age = (file: string) => Number(/\d+/.exec(file)?.[0] ?? 0);
    const files = readDirOrEmpty(this.folder).filter((file) => file.replace(/\.\d+(?:\.gz)?$/, '') === name);
    for (const file of files.sort((a, b) => age(b) - age(a)))
      yield await readMaybeCompressed(join(this.folder, file));
  }
}

const noTransaction = (time: number): RyokanError =>
  new RyokanError(
    'not-found',
    msg`[updates.noTransaction] the logs of apt have no transaction that started at ${time}`,
  );

function transactionOf(stanza: Stanza, time: number, index: number): Transaction {
  const [, user, uid] = /^(.*) \((\d+)\)$/.exec(stanza['Requested-By'] ?? '') ?? [];
  const { 'End-Date': end, Commandline: command, Comment: comment, Error: error } = stanza;
  return {
    'start-time': time,
    'start-index': index,
    ...(end && secondsOf(end) ? { 'end-time': secondsOf(end) } : {}),
    ...(command ? { 'command-line': hideCredentials(command) } : {}),
    ...(user ? { 'requested-by': user, 'requested-by-uid': Number(uid) } : {}),
    ...(comment ? { comment } : {}),
    ...(error ? { error } : {}),
    packages: Object.entries(actions).flatMap(([field, action]) => changesOf(stanza[field] ?? '', action)),
  };
}

/** Parses a list such as `libc6:amd64 (2.36-9, 2.36-10), bzip2:amd64 (1.0.8-5, automatic)`. */
function changesOf(list: string, action: Change['action']): Change[] {
  return [...list.matchAll(/([^\s,:()]+)(?::([\w-]+))?(?: \(([^)]*)\))?/g)].map(
    ([, name = '', arch, details = '']) => {
      const parts = details.split(', ');
      const versions = parts.filter((part) => part !== 'automatic');
      const [before, after] =
        action === 'install' || action === 'reinstall' ? [undefined, versions[0]] : versions;
      return {
        action,
        package: name,
        ...(arch ? { arch } : {}),
        ...(before ? { 'old-version': before } : {}),
        ...(after ? { 'new-version': after } : {}),
        ...(parts.includes('automatic') ? { automatic: 1 as const } : {}),
      };
    },
  );
}
