/**
 * Builds dist/, using esbuild for the `ryokan` program, the server processes and the CLI, and vite for the
 * Web UI. Skips parts that are up to date.
 */
import { createHash } from 'node:crypto';
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { note, Problem } from '@ryokan/admin/terminal.ts';
import { errorCode, readTextIfPresent } from '@ryokan/server/host/files.ts';
import { ExecError, run } from '@ryokan/server/host/process/exec.ts';
import { installedVersion } from '@ryokan/server/host/version.ts';
import type { BuildOptions } from 'esbuild';
import { buildCli, networkDefaults } from '../../packages/cli/build.ts';
import { inProject, projectRoot } from '../checkout.ts';
import { manualScript, manualSources, renderManual, type Site } from '../manual/render.ts';
import { leanBuiltins } from './lean-builtins.ts';
import { compile, hardeningFlags, type NativeProgram, nativePrograms } from './native.ts';
import { programScript } from './program-script.ts';

/** Programs in dist/ and their entry points. */
const programs = {
  daemon: 'packages/server/src/bin/daemon.ts',
  gateway: 'packages/server/src/bin/gateway.ts',
  worker: 'packages/server/src/bin/worker.ts',
  'import-parser': 'packages/server/src/bin/import-parser.ts',
  'vnc-console': 'packages/server/src/bin/vnc-console.ts',
  'egress-relay': 'packages/server/src/bin/egress-relay.ts',
  'network-storage': 'packages/server/src/bin/network-storage.ts',
  'network-trial': 'packages/server/src/bin/network-trial.ts',
  'config-files': 'packages/server/src/bin/config-files.ts',
  heartbeat: 'packages/server/src/bin/heartbeat.ts',
  witness: 'packages/server/src/bin/witness.ts',
  ryokan: 'packages/admin/src/bin/ryokan.ts',
  up: 'packages/admin/src/bin/up.ts',
  demo: 'packages/admin/src/bin/demo.ts',
  installer: 'packages/installer/src/bin/installer.ts',
  'lab-relay': 'packages/admin/src/bin/lab-relay.ts',
  'lab-site-link': 'packages/admin/src/bin/lab-site-link.ts',
  'lab-watchdog': 'packages/admin/src/bin/lab-watchdog.ts',
} as const;

/**
 * These programs are built with code splitting, so that lazily imported modules use no memory until they are
 * needed.
 */
const splitPrograms = ['daemon', 'worker', 'network-storage', 'config-files'] as const;
/** These programs are built as single files, because they cannot read the rest of dist/ at run time. */
const singleFilePrograms = [
  'gateway',
  'import-parser',
  'vnc-console',
  'egress-relay',
  'network-trial',
  'heartbeat',
] as const;
/** The `ryokan` program and the programs that only it starts. */
const adminPrograms = [
  'ryokan',
  'up',
  'demo',
  'installer',
  'witness',
  'lab-relay',
  'lab-site-link',
  'lab-watchdog',
] as const;
/** How long chunks from older builds are kept. */
const chunkRetentionMs = 86_400_000;

/** Inputs that determine the content of each part of dist/. `source_state` in ./ryokan must cover them all. */
const serverSources = ['packages/api/src', 'packages/server/src', 'package-lock.json'];
const adminSources = [...serverSources, 'packages/admin/src', 'packages/installer/src', 'packaging'];
const cliSources = [
  'packages/api/src',
  'packages/cli/src',
  'packages/cli/build.ts',
  'package-lock.json',
  'dist/version',
];
const japaneseMessages = 'packages/web/src/i18n/ja/messages';
const webSources = [
  'packages/api/src',
  'packages/web/src',
  'packages/web/public',
  'packages/web/scripts',
  'packages/web/index.html',
  'packages/web/vite.config.ts',
  'package-lock.json',
];

/** Native modules and esbuild itself are loaded from node_modules at run time. Everything else is bundled. */
const external = ['@lydell/node-pty', 'koffi', 'esbuild'];

/** CommonJS packages use `require` and `__dirname`, which ES modules do not define. */
const commonJsBanner = [
  "import { createRequire as ryokanCreateRequire } from 'node:module';",
  "import { dirname as ryokanDirname } from 'node:path';",
  "import { fileURLToPath as ryokanFileUrlToPath } from 'node:url';",
  'const require = ryokanCreateRequire(import.meta.url);',
  'const __filename = ryokanFileUrlToPath(import.meta.url);',
  'const __dirname = ryokanDirname(__filename);',
].join('\n');

export interface BuildRequest {
  /** Builds even when nothing changed. */
  readonly force?: boolean;
  /** Resolves when the Debian packages are installed. The C programs require their compiler. */
  readonly packages?: Promise<unknown>;
}

interface Part {
  readonly name: string;
  readonly sources: readonly string[];
  readonly make: () => Promise<void>;
}

const adminPart: Part = { name: 'admin', sources: adminSources, make: buildAdmin };

const nativePart = (name: string, program: NativeProgram, packages?: Promise<unknown>): Part => ({
  name,
  sources: program.sources,
  make: () => buildNative(name, program, packages),
});

/** Brings dist/ up to date. */
export async function build(request: BuildRequest = {}): Promise<void> {
  await recordVersion();
  const parts: Part[] = [
    adminPart,
    { name: 'server', sources: serverSources, make: buildPrograms },
    { name: 'messages', sources: [`${japaneseMessages}.ts`, japaneseMessages], make: buildMessages },
    { name: 'cli', sources: cliSources, make: buildClient },
    { name: 'web', sources: webSources, make: buildWeb },
    ...Object.entries(nativePrograms).map(([name, program]) => nativePart(name, program, request.packages)),
  ];
  await Promise.all(parts.map((part) => buildPart(part, { force: request.force })));
  // The manual is stored in dist/web. It is a part of its own, so that editing it does not rebuild the Web UI.
  await buildPart(
    { name: 'manual', sources: manualSources, make: () => writeManual(inProject('dist', 'web', 'manual')) },
    { force: request.force },
  );
}

/** The server reads the version at run time, so that a commit does not rebuild unchanged programs. */
async function recordVersion(): Promise<void> {
  const { stdout } = await run(process.execPath, ['scripts/build-version.mjs'], { cwd: projectRoot });
  if (stdout.trim() === installedVersion()) return;
  assertDistWritable();
  replaceFile(inProject('dist', 'version'), stdout);
}

/** Brings only the `ryokan` program up to date. This is quick, prints nothing and needs no C compiler. */
export const buildAdminOnly = (): Promise<void> => buildPart(adminPart, { quiet: true });

/** Brings only the helper up to date, which the unit tests use. */
export const buildForUnitTests = (packages: Promise<unknown>): Promise<void> =>
  buildPart(nativePart('helper', nativePrograms.helper, packages), { quiet: true });

async function buildPart(
  { name, sources, make }: Part,
  options: { force?: boolean; quiet?: boolean },
): Promise<void> {
  const stamp = inProject('dist', `.${name}-stamp`);
  const wanted = fingerprint([...sources, 'scripts/build']);
  if (!options.force && readTextIfPresent(stamp) === wanted) return;
  assertDistWritable();
  if (!options.quiet) note(`building ${name}`);
  await make();
  writeFileSync(stamp, wanted);
}

/**
 * Creates dist/ if it is missing, and throws if it is not writable. After `sudo ./ryokan up`, dist/ belongs
 * to root.
 */
function assertDistWritable(): void {
  const dist = inProject('dist');
  try {
    mkdirSync(dist, { recursive: true });
    accessSync(dist, constants.W_OK);
  } catch (error) {
    if (errorCode(error) !== 'EACCES') throw error;
    throw new Problem(`${dist} is out of date and belongs to another user; run this command with sudo`);
  }
}

/** Hashes file names and contents, because modification times are meaningless after a checkout. */
export function fingerprint(paths: readonly string[], root = projectRoot): string {
  const hash = createHash('sha256');
  for (const path of paths.flatMap((source) => filesBelow(join(root, source))).sort()) {
    hash
      .update(`${relative(root, path)}\0`)
      .update(readFileSync(path))
      .update('\0');
  }
  return hash.digest('hex');
}

/**
 * Returns all files at or below a path, or none if it does not exist. Test files are excluded unless `tests`
 * is set.
 */
export function filesBelow(path: string, options: { tests?: boolean } = {}): string[] {
  if (!existsSync(path)) return [];
  if (statSync(path).isFile()) return [path];
  return readdirSync(path, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile() && (options.tests || !/\.test\.tsx?$/.test(entry.name)))
    .map((entry) => join(entry.parentPath, entry.name));
}

const entry = (name: keyof typeof programs) => ({ in: inProject(programs[name]), out: name });

async function buildAdmin(): Promise<void> {
  // Add a package.json that marks the programs as ES modules. An installed copy of dist/ has no package.json
  // in a parent directory.
  replaceFile(inProject('dist', 'package.json'), '{ "type": "module" }\n');
  await bundle(adminPrograms.map(entry), inProject('dist'));
  // The units in packaging/iso belong only to the ISO.
  const isUnit = (path: string) => path.endsWith('.service') && !path.startsWith(inProject('packaging/iso/'));
  for (const unit of filesBelow(inProject('packaging')).filter(isUnit))
    replaceFile(inProject('dist', 'systemd', basename(unit)), readFileSync(unit));
  // Written last, because the launcher takes this file as proof that the program is built.
  replaceFile(inProject('dist', 'ryokan'), programScript(), 0o755);
}

async function buildPrograms(): Promise<void> {
  const dist = inProject('dist');
  await bundle(singleFilePrograms.map(entry), dist);
  const split = { splitting: true, chunkNames: 'part-[hash]' };
  // The daemon keeps the chunks that it shares with the worker. After parsing one large module, glibc often cannot
  // return 20 MB of freed memory.
  const shared = await bundle(splitPrograms.map(entry), dist, split);
  // On its own, the worker omits the daemon's code and loads a quarter as many files.
  const parts = [...shared, ...(await bundle([entry('worker')], dist, split))];
  removeOldChunks(dist, new Set(parts));
}

/**
 * Removes the chunks of older builds after a day. They are kept that long because a running node may still
 * load chunks of the build that it was started from.
 */
function removeOldChunks(dist: string, present: ReadonlySet<string>): void {
  for (const path of readdirSync(dist).map((name) => join(dist, name))) {
    if (!/^part-\w+\.js$/.test(basename(path)) || present.has(path)) continue;
    if (Date.now() - statSync(path).mtimeMs > chunkRetentionMs) rmSync(path, { force: true });
  }
}

/** Bundles programs for Node.js and returns the output paths. */
export async function bundle(
  entries: Array<{ in: string; out: string }>,
  outdir: string,
  more: Pick<BuildOptions, 'plugins' | 'splitting' | 'chunkNames' | 'external'> = {},
): Promise<string[]> {
  const options: BuildOptions = {
    entryPoints: entries,
    outdir,
    bundle: true,
    platform: 'node',
    target: 'node26',
    format: 'esm',
    external,
    ...more,
    plugins: [...(more.plugins ?? []), leanBuiltins],
    banner: { js: `${commonJsBanner}\n${networkDefaults}` },
    legalComments: 'none',
    // Minify because V8 keeps the source text in memory. Limit the line length to keep positions in stack
    // traces useful.
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 160,
    absWorkingDir: projectRoot,
    logLevel: 'silent',
    write: false,
  };
  const { build: esbuild } = await import('esbuild');
  const result = await esbuild(options).catch(describeFailure);
  for (const file of result.outputFiles ?? []) replaceFile(file.path, escapeToAscii(file.text));
  return (result.outputFiles ?? []).map((file) => file.path);
}

/** Replaces a file atomically, because a running node may start a program at any time. */
function replaceFile(path: string, content: string | Buffer, mode = 0o666): void {
  mkdirSync(dirname(path), { recursive: true });
  const temporary = join(dirname(path), `.${basename(path)}.${process.pid}`);
  writeFileSync(temporary, content, { mode });
  renameSync(temporary, path);
}

/**
 * V8 keeps the source text in memory and uses two bytes per character if any character is outside Latin-1.
 * esbuild escapes such characters everywhere except in tagged templates.
 */
const escapeToAscii = (text: string): string =>
  text.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);

/** Throws an error with esbuild's messages in human-readable form. */
async function describeFailure(error: unknown): Promise<never> {
  const { formatMessages } = await import('esbuild');
  const messages = error instanceof Error && 'errors' in error ? error.errors : [];
  const texts = await formatMessages(messages as Parameters<typeof formatMessages>[0], { kind: 'error' });
  throw new Problem(`the sources do not build:\n${texts.join('')}${texts.length ? '' : String(error)}`);
}

async function buildNative(
  name: string,
  { file, sources, linkFlags }: NativeProgram,
  packages: Promise<unknown> = Promise.resolve(),
): Promise<void> {
  await packages;
  const target = inProject('dist', file);
  const fresh = `${target}.${process.pid}`;
  try {
    await compile(sources, [...hardeningFlags, ...linkFlags], fresh);
    renameSync(fresh, target);
  } catch (error) {
    const text = error instanceof ExecError ? error.stderr.trim() || error.message : String(error);
    throw new Problem(
      `the ${name} does not build (it needs the packages gcc, libc6-dev, libcrypt-dev and libssl-dev):\n${text}`,
    );
  }
}

/** The daemon translates notifications with these messages. */
async function buildMessages(): Promise<void> {
  await bundle([{ in: inProject(`${japaneseMessages}.ts`), out: 'messages-ja' }], inProject('dist'));
}

async function buildClient(): Promise<void> {
  const version = installedVersion();
  await buildCli({ folder: inProject('packages', 'cli'), outdir: inProject('dist'), version }).catch(
    describeFailure,
  );
}

export async function writeManual(folder: string, site?: Site): Promise<void> {
  const { build: esbuild } = await import('esbuild');
  const { outputFiles } = await esbuild({
    entryPoints: [inProject(manualScript)],
    bundle: true,
    minify: true,
    write: false,
  }).catch(describeFailure);
  const files = renderManual(undefined, site).set('manual.js', outputFiles.map(({ text }) => text).join(''));
  for (const [name, content] of files) replaceFile(join(folder, name), content);
  // Names that start with a dot are the temporary files of a concurrent build.
  for (const name of readdirSync(folder))
    if (!files.has(name) && !name.startsWith('.')) rmSync(join(folder, name), { force: true });
}

async function buildWeb(): Promise<void> {
  if (!existsSync(inProject('packages/web/index.html'))) return;
  const target = inProject('dist', 'web');
  const fresh = `${target}.${process.pid}`;
  const old = `${target}.${process.pid}.old`;
  const vite = inProject('node_modules', '.bin', 'vite');
  // vite resolves this path relative to packages/web.
  const outDir = relative(inProject('packages/web'), fresh);
  try {
    await run(vite, ['build', '--outDir', outDir, '--emptyOutDir', '--logLevel', 'warn'], {
      cwd: inProject('packages/web'),
      // Override the caller's NODE_ENV, because a test or development mode would bundle React's slow
      // development build.
      env: { ...process.env, NODE_ENV: 'production', NO_COLOR: '1' },
    });
    // The new folder has no manual yet.
    rmSync(inProject('dist', '.manual-stamp'), { force: true });
    if (existsSync(target)) renameSync(target, old);
    renameSync(fresh, target);
  } catch (error) {
    const text = error instanceof ExecError ? error.stderr.trim() : String(error);
    throw new Problem(`the Web UI does not build:\n${text}`);
  } finally {
    for (const path of [fresh, old]) rmSync(path, { recursive: true, force: true });
  }
}
