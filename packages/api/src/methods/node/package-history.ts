/** API methods for the changelogs of Debian packages and for the history of apt. */
import { defineMethod } from '../../method.ts';
import { Bit, Enum, Node, Type } from '../../schema/types.ts';

const Optional = Type.Optional;
const needs = <const P extends 'Sys.Audit' | 'Sys.Modify' | 'Sys.Syslog'>(privilege: P) =>
  ({ perm: '/nodes/{node}', privs: [privilege] }) as const;
const PackageName = () => Type.String({ pattern: '[a-z0-9][-+.a-z0-9:]+', description: 'Package name.' });
const Version = (description: string) =>
  Optional(Type.String({ pattern: '[0-9][-+.:~A-Za-z0-9]*', description }));
const Time = (description: string) => Type.Integer({ minimum: 0, renderer: 'timestamp', description });

const transaction = {
  node: Node(),
  'start-time': Time('Start of the transaction, as listed in the history.'),
  'start-index': Optional(
    Type.Integer({ minimum: 0, default: 0, description: 'Tells transactions of the same second apart.' }),
  ),
};

const ChangelogEntries = () =>
  Type.Array(
    Type.Object({
      package: Type.String(),
      version: Type.String(),
      distributions: Type.String(),
      urgency: Optional(Type.String()),
      changes: Type.String(),
      maintainer: Optional(Type.String()),
      date: Optional(Type.String()),
    }),
  );

const SourceChangelogs = () =>
  Type.Array(
    Type.Object({
      source: Type.String(),
      packages: Type.Array(Type.String()),
      entries: ChangelogEntries(),
      'unlisted-version': Optional(Type.String({ description: 'Version that the changelog does not list.' })),
      error: Optional(Type.String()),
    }),
  );

export const nodeAptChangelog = defineMethod({
  id: 'nodes.apt.changelog',
  verb: 'GET',
  path: '/nodes/{node}/apt/changelog',
  description: 'Downloads the changelog of a package.',
  params: Type.Object({
    node: Node(),
    name: PackageName(),
    version: Version('Default: the newest version.'),
  }),
  returns: Type.String(),
  permission: needs('Sys.Modify'),
  proxyTo: 'node',
  cli: { command: 'pvenode updates changelog', args: ['name'] },
});

export const nodeAptInstalledChangelog = defineMethod({
  id: 'nodes.apt.installedChangelog',
  verb: 'GET',
  path: '/nodes/{node}/apt/installed-changelog',
  description: 'Returns the changelog entries of an installed package, newest first.',
  params: Type.Object({
    node: Node(),
    name: PackageName(),
    'since-version': Version('Only entries after this version.'),
    'to-version': Version('Only entries up to this version.'),
  }),
  returns: ChangelogEntries(),
  permission: needs('Sys.Audit'),
  proxyTo: 'node',
});

export const nodeAptUpdateChangelogs = defineMethod({
  id: 'nodes.apt.updateChangelogs',
  verb: 'GET',
  path: '/nodes/{node}/apt/update-changelogs',
  description: 'Downloads the changelog entries of the available updates, grouped by source package.',
  params: Type.Object({ node: Node() }),
  returns: SourceChangelogs(),
  permission: needs('Sys.Modify'),
  proxyTo: 'node',
});

export const nodeAptTransactionChangelogs = defineMethod({
  id: 'nodes.apt.transactionChangelogs',
  verb: 'GET',
  path: '/nodes/{node}/apt/transaction-changelogs',
  description: 'Returns the changelog entries of the upgrades in a transaction, grouped by source package.',
  params: Type.Object(transaction),
  returns: SourceChangelogs(),
  permission: needs('Sys.Audit'),
  proxyTo: 'node',
});

export const nodeAptHistory = defineMethod({
  id: 'nodes.apt.history',
  verb: 'GET',
  path: '/nodes/{node}/apt/history',
  description: 'Lists the transactions of apt, newest first.',
  params: Type.Object({
    node: Node(),
    since: Optional(Time('Only transactions that started at or after this time.')),
    until: Optional(Time('Only transactions that started at or before this time.')),
    package: Optional(PackageName()),
    limit: Optional(Type.Integer({ minimum: 0, description: 'Maximum number of transactions; 0: all.' })),
  }),
  returns: Type.Array(
    Type.Object({
      'start-time': Time('Start of the transaction.'),
      'start-index': Type.Integer(),
      'end-time': Optional(Time('Absent while the transaction runs, or if it was interrupted.')),
      running: Optional(Bit()),
      'command-line': Optional(Type.String()),
      'requested-by': Optional(Type.String()),
      'requested-by-uid': Optional(Type.Integer()),
      comment: Optional(Type.String()),
      error: Optional(Type.String()),
      packages: Type.Array(
        Type.Object({
          action: Enum(['install', 'reinstall', 'upgrade', 'downgrade', 'remove', 'purge', 'disappear']),
          package: Type.String(),
          arch: Optional(Type.String()),
          'old-version': Optional(Type.String()),
          'new-version': Optional(Type.String()),
          automatic: Optional(Bit()),
        }),
      ),
    }),
  ),
  permission: needs('Sys.Audit'),
  proxyTo: 'node',
  cli: { command: 'pvenode updates history', columns: ['start-time', 'end-time', 'comment', 'error'] },
});

export const nodeAptTermlog = defineMethod({
  id: 'nodes.apt.termlog',
  verb: 'GET',
  path: '/nodes/{node}/apt/termlog',
  description: 'Returns the terminal output of a transaction.',
  params: Type.Object({
    ...transaction,
    format: Optional(
      Enum(['plain', 'styled'], { default: 'plain', description: 'styled keeps color codes.' }),
    ),
  }),
  returns: Type.String(),
  permission: needs('Sys.Syslog'),
  proxyTo: 'node',
});
