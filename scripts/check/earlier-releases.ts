/** Rejects code for earlier releases outside the places that are meant for it, which it finds by its comments. */
import { isTestCode, type SourceFile } from './imports.ts';

const serverFolder = 'packages/server/src/';

/** Path prefixes, relative to the server's source folder. */
const allowed = [
  // The conversions, and the rules of a mixed cluster.
  'upgrade/',
  'cluster/features.ts',
  'cluster/supported-release.ts',
  // Readers of backups and replicas, and of what is recorded about them.
  'backup/container/',
  'backup/core/',
  'backup/keep/',
  'procedures/restore/standalone.ts',
  'replication/jobs.ts',
  'replication/replica-files.ts',
  'replication/staging/pending.ts',
  'storage/datastore/heartbeat.ts',
  // Support for the guests that an earlier release has started or set up.
  'guests/lxc/setup/',
  'host/process/cgroup-name.ts',
  'migration/qemu/send-running.ts',
  'storage/tools/rbd-sysfs.ts',
  // Files that no step may convert, because only their owner can decide whether they are still wanted.
  'config-store/documents/confirmed-files.ts',
  'storage/sources/uploads/staging.ts',
];

/** A name after `of` refers to another program, as in "earlier versions of QEMU". */
const mention =
  /\b(?:[Ee]arlier|[Oo]lder|[Pp]revious|[Ff]ormer) (?:release|version)s?\b(?! of (?!Ryokan)[A-Z])|(?<![\d.])0\.\d\.0\b(?!\.\d)/;
/** A block comment, or consecutive line comments. */
const comment = /(?<=^|\s)\/\*[\s\S]*?\*\/|(?:(?<=^|\s)\/\/.*\n\s*)+/gm;

/** Code for a peer of the previous release is allowed while its comment names one of `activeFlags` as flag `name`. */
export function earlierReleaseProblems(
  files: readonly SourceFile[],
  activeFlags: readonly string[],
): string[] {
  const isChecked = ({ path }: SourceFile) =>
    path.startsWith('packages/') &&
    !isTestCode(path) &&
    !allowed.some((prefix) => path.startsWith(serverFolder + prefix));
  return files.filter(isChecked).flatMap(({ path, text }) =>
    [...text.matchAll(comment)].flatMap(({ 0: lines, index }) => {
      const words = lines.replace(/\s*\n\s*(?:\*|\/\/)?\s*/g, ' ');
      if (!mention.test(words) || activeFlags.some((flag) => words.includes(`flag \`${flag}\``))) return [];
      const line = text.slice(0, index).split('\n').length;
      return `${path}:${line}: mentions an earlier release. Convert its data in upgrade/steps.ts. For a peer, name an active flag of cluster/features.ts, as in "flag \`trash\`", and delete the code when the flag expires`;
    }),
  );
}
