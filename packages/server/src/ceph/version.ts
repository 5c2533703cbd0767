/** Detects which of Ceph's programs are installed, and compares versions. */
import { existsSync, statSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { run } from '../host/process/exec.ts';
import { deadline } from '../util/deadline.ts';
import { type CephOptions, cephQuery } from './command.ts';

export type CephProgram = 'ceph' | 'ceph-mon' | 'ceph-mgr' | 'ceph-mds' | 'ceph-osd';

export interface CephVersion {
  /** Such as `18.2.7`. */
  readonly version: string;
  readonly parts: readonly [major: number, minor: number, patch: number];
  readonly commit: string;
  /** Such as `reef`. */
  readonly release: string;
  /** The whole line, which starts with `ceph version`. */
  readonly text: string;
}

export const programPath = (program: CephProgram): string => `/usr/bin/${program}`;

/** The default is the monitor, because `ceph` alone is also installed on clients of an external cluster. */
export const isCephInstalled = (program: CephProgram = 'ceph-mon'): boolean =>
  existsSync(programPath(program));

/** Clients match on the start of the message. */
export function assertCephInstalled(program: CephProgram = 'ceph-mon'): void {
  if (isCephInstalled(program)) return;
  throw new RyokanError(
    'state',
    msg`[ceph.notInstalled] binary not installed: ${programPath(program)}. Install Ceph with 'pveceph install'`,
  );
}

/** Parses a line such as `ceph version 18.2.7 (6b0e98…) reef (stable)`. */
export function parseCephVersion(text: string): CephVersion | undefined {
  const match = /ceph version v?((\d+)\.(\d+)\.(\d+)\S*) \(([^)]*)\)(?: ([a-z]+))?.*/.exec(text);
  if (!match) return undefined;
  const [line, version = '', major, minor, patch, commit = '', release = ''] = match;
  return { version, parts: [Number(major), Number(minor), Number(patch)], commit, release, text: line };
}

/** Returns a negative number if `a` is older than `b`, and 0 for the same version number. */
export const compareCephVersions = ({ parts: a }: CephVersion, { parts: b }: CephVersion): number =>
  a[0] - b[0] || a[1] - b[1] || a[2] - b[2];

const versions = new Map<CephProgram, { readonly ctimeMs: number; readonly version: CephVersion }>();

/** Returns undefined if the program is not installed. The result is cached until the program is replaced. */
export async function installedCephVersion(
  program: CephProgram = 'ceph-mon',
): Promise<CephVersion | undefined> {
  const path = programPath(program);
  const ctimeMs = statSync(path, { throwIfNoEntry: false })?.ctimeMs;
  if (ctimeMs === undefined) return undefined;
  const known = versions.get(program);
  if (known?.ctimeMs === ctimeMs) return known.version;
  const { stdout } = await run(path, ['--version'], { timeout: deadline(30_000, 'load') });
  const version = parseCephVersion(stdout);
  if (!version)
    throw new RyokanError(
      'failed',
      msg`[ceph.unknownVersion] cannot read the version of ${path} from '${stdout.trim()}'. Reinstall the package`,
    );
  versions.set(program, { ctimeMs, version });
  return version;
}

/** Throws if the installed program is from an older major release than all running monitors. */
export async function assertNotOlderThanCluster(program: CephProgram, options?: CephOptions): Promise<void> {
  assertCephInstalled(program);
  const [local, running] = await Promise.all([
    installedCephVersion(program),
    cephQuery<Record<string, number>>(['mon', 'versions'], options),
  ]);
  const [oldest] = Object.keys(running)
    .flatMap((text) => parseCephVersion(text) ?? [])
    .sort(compareCephVersions);
  if (!local || !oldest || local.parts[0] >= oldest.parts[0]) return;
  throw new RyokanError(
    'state',
    msg`[ceph.olderThanCluster] this node has ${program} ${local.version}, but the cluster runs Ceph ${oldest.version}. Upgrade Ceph on this node first`,
  );
}
