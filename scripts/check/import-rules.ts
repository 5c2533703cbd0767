/**
 * Checks the import rules described in docs/architecture.md. Type imports count too, because importing a type
 * from a higher module couples the two modules just as importing a function does.
 */
import { importsOf, isTestCode, resolveImport, type SourceFile } from './imports.ts';

export interface Violation {
  readonly path: string;
  readonly imported: string;
  readonly rule: string;
}

/** Dependencies from package.json, by package folder (`packages/api`). */
export type DeclaredDependencies = Readonly<Record<string, readonly string[]>>;

/** The workspace packages that each package may import, besides itself. */
const packageImports: Readonly<Record<string, readonly string[]>> = {
  api: [],
  server: ['api'],
  admin: ['server', 'api'],
  installer: ['admin', 'server', 'api'],
  cli: ['api'],
  web: ['api'],
};

/** Packages whose code also runs in browsers. */
const browserPackages = new Set(['api', 'web']);

/**
 * The folders of packages/server/src. A module may import only the modules that come after it in this list.
 */
export const serverModules: readonly string[] = [
  'bin',
  'daemon',
  'gateway',
  'api',
  'undo',
  'upgrade',
  'procedures',
  'node',
  'console',
  'config-files',
  'status',
  'metrics',
  'standby',
  'import',
  'owned-jobs',
  'classes',
  'guest-updates',
  'launch',
  'ha',
  'migration',
  'placement',
  'reclaim',
  'snapshot-jobs',
  'sites',
  'backup',
  'replication',
  'transfer',
  'ceph',
  'guests',
  'storage',
  'network',
  'health',
  'certificates',
  'notifications',
  'access',
  'tasks',
  'cluster',
  'config-store',
  'host',
  'util',
];

/** The parts of backup/. A part may import only the parts that come after it. */
const backupParts = [
  'restore/missing/',
  'take/',
  'check/',
  'keep/',
  'restore/',
  'strategies.ts',
  'vm/',
  'container/',
  'core/',
];

/**
 * Unprivileged code that parses untrusted input. Each entry lists the only parts of the server that the code
 * may import.
 */
const confined = [
  {
    files: ['gateway/', 'bin/gateway.ts'],
    mayImport: ['gateway/', 'api/request.ts', 'host/', 'util/'],
    rule: 'the gateway is unprivileged and imports only host, util and api/request.ts',
  },
  {
    files: ['console/screen/'],
    mayImport: ['console/screen/', 'util/'],
    rule: 'console/screen runs in a sandbox and imports only util',
  },
];

const composition = ['guests/drivers.ts', 'daemon/', 'bin/'];

/**
 * Implementations that are hidden behind an interface. Each entry lists the only code that may import the
 * implementation directly.
 */
const encapsulated = [
  ...['cluster/rpc/node-calls.ts', 'cluster/rpc/local-call.ts'].map((files) => ({
    files,
    importers: ['cluster/rpc/', 'api/servers.ts'],
    rule: 'untyped calls are private to cluster/rpc; use clusterClient',
  })),
  {
    files: 'guests/qemu/',
    importers: [
      ...composition,
      'backup/vm/',
      'backup/restore/vm/',
      'launch/qemu/',
      'migration/qemu/',
      'placement/qemu/',
      'replication/qemu/',
      'api/handlers/qemu/',
      'import/',
    ],
    rule: 'only code that is specific to VMs imports guests/qemu; use Guest or GuestDriver',
  },
  {
    files: 'guests/lxc/',
    importers: [
      ...composition,
      'backup/container/',
      'import/',
      'launch/lxc/',
      'migration/lxc/',
      'placement/lxc/',
      'replication/lxc/',
      'api/handlers/lxc/',
    ],
    rule: 'only code that is specific to containers imports guests/lxc; use Guest or GuestDriver',
  },
  {
    files: 'storage/drivers/',
    importers: ['storage/core/registry.ts', 'storage/core/external-drivers.ts', 'bin/network-storage.ts'],
    rule: 'only storage/core/registry.ts and tests import storage drivers',
  },
];

interface Location {
  readonly package: string;
  /** Path relative to the package's src directory. */
  readonly path: string;
  readonly isTest: boolean;
}

export function checkImports(files: readonly SourceFile[], declared: DeclaredDependencies): Violation[] {
  return files.flatMap(({ path, text }) =>
    importsOf(text).flatMap((imported) => {
      const rule = brokenRule(path, imported, declared);
      return rule ? [{ path, imported, rule }] : [];
    }),
  );
}

/** Returns the rule that an import breaks, if any. Files outside packages/ may import anything. */
function brokenRule(path: string, imported: string, declared: DeclaredDependencies): string | undefined {
  const from = locate(path);
  if (!from) return undefined;
  const target = resolveImport(path, imported);
  if (target === undefined) {
    // Tests and build files run only during development and use the dependencies of the root package.json.
    return from.isTest || !path.includes('/src/') ? undefined : dependencyRule(from, imported, declared);
  }
  if (imported.startsWith('.') && !/\.(ts|tsx|css|json|svg)$/.test(imported)) {
    return 'relative imports include the file extension';
  }
  const to = locate(target);
  if (!to) return from.isTest ? undefined : 'packages import nothing from outside packages/';
  if (to.isTest && !from.isTest) return 'only tests import test code';
  if (to.package === from.package) return to.package === 'server' ? serverRule(from, to) : undefined;
  if (!packageImports[from.package]?.includes(to.package)) {
    return `packages/${from.package} may not import packages/${to.package}`;
  }
  if (imported.startsWith('.')) return `other packages are imported by name (@ryokan/${to.package}/…)`;
  return to.package === 'server' ? (entryPointRule(to) ?? encapsulationRule(from, to)) : undefined;
}

function locate(path: string): Location | undefined {
  const [, name, inner] = /^packages\/([^/]+)\/(?:src\/)?(.+)$/.exec(path) ?? [];
  return name && inner ? { package: name, path: inner, isTest: isTestCode(path) } : undefined;
}

function dependencyRule(
  from: Location,
  imported: string,
  declared: DeclaredDependencies,
): string | undefined {
  const folder = `packages/${from.package}`;
  if (imported.startsWith('node:')) {
    return browserPackages.has(from.package) ? `${folder} runs in browsers: no Node.js modules` : undefined;
  }
  const name = imported
    .split('/')
    .slice(0, imported.startsWith('@') ? 2 : 1)
    .join('/');
  return declared[folder]?.includes(name) ? undefined : `'${name}' is not a dependency of ${folder}`;
}

const isAmong = (location: Location, prefixes: readonly string[]): boolean =>
  prefixes.some((prefix) => location.path.startsWith(prefix));

function serverRule(from: Location, to: Location): string | undefined {
  // Tests may import higher modules, because they assemble the code under test.
  if (from.isTest) return entryPointRule(to);
  return (
    entryPointRule(to) ??
    confinementRule(from, to) ??
    orderRule(from, to) ??
    backupRule(from, to) ??
    encapsulationRule(from, to)
  );
}

function entryPointRule(to: Location): string | undefined {
  return isAmong(to, ['bin/']) ? 'nothing imports an entry point' : undefined;
}

function confinementRule(from: Location, to: Location): string | undefined {
  return confined.find(({ files, mayImport }) => isAmong(from, files) && !isAmong(to, mayImport))?.rule;
}

function orderRule(from: Location, to: Location): string | undefined {
  const [importer = '', imported = ''] = [from, to].map(({ path }) => path.split('/')[0]);
  const unknown = [importer, imported].find((name) => !serverModules.includes(name));
  if (unknown !== undefined) return `'${unknown}' is not a module of the server`;
  if (serverModules.indexOf(imported) < serverModules.indexOf(importer)) {
    return `${importer} may not import ${imported}, which is above it`;
  }
  const isGuestLayer = isAmong(from, ['guests/core/', 'guests/qemu/', 'guests/lxc/']);
  return isGuestLayer && /^guests\/[^/]+$/.test(to.path)
    ? 'guests/core, qemu and lxc may not import the files directly in guests/, which are above them'
    : undefined;
}

function backupRule(from: Location, to: Location): string | undefined {
  const [importer = -1, imported = -1] = [from, to].map(({ path }) =>
    backupParts.findIndex((part) => path.startsWith(`backup/${part}`)),
  );
  return imported >= 0 && imported < importer
    ? `backup/${backupParts[importer]} may not import backup/${backupParts[imported]}, which is above it`
    : undefined;
}

function encapsulationRule(from: Location, to: Location): string | undefined {
  if (from.isTest) return undefined;
  return encapsulated.find(
    ({ files, importers }) => isAmong(to, [files]) && !isAmong(from, [files, ...importers]),
  )?.rule;
}
