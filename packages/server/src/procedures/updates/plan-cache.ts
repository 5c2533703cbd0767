/** Caches the list of pending updates, which takes apt several seconds to compute. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { nodeAptLastCheck, nodeAptUpdates } from '@ryokan/api/methods/node/packages.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { readDirOrEmpty } from '../../host/files.ts';
import type { DataPaths } from '../../host/paths.ts';
import { defineStateFile } from '../../host/records/state-file.ts';

export type Update = ResultOf<typeof nodeAptUpdates>[number];

/** What `apt-get dist-upgrade` would do. */
export interface UpgradePlan {
  readonly updates: readonly Update[];
  readonly removals: readonly string[];
  /** Packages that apt keeps back, and those whose security update a pin excludes. */
  readonly held: readonly string[];
  /** Packages that an earlier installation has left unfinished. */
  readonly broken: readonly string[];
  readonly digest: string;
  /** The `Source` field of each update, such as `glibc` or `util-linux (2.41-5)`, by package name. */
  readonly sources: ReadonlyMap<string, string>;
}

interface CachedPlan extends Omit<UpgradePlan, 'sources'> {
  /** The result of `inputsKey` before apt started. */
  readonly key: string;
  readonly timeMs: number;
  readonly sources: readonly (readonly [string, string])[];
}

const planFile = defineStateFile<CachedPlan, DataPaths>({
  path: ({ root }: DataPaths) => join(root, 'update-plan.json'),
  schema: Type.Object({
    key: Type.String(),
    timeMs: Type.Number(),
    sources: Type.Array(Type.Array(Type.String())),
  }),
  onDamage: 'reset',
});

/** Returns the stored updates even if apt's files have changed since, so a caller must present them as outdated. */
export function readLastCheck(paths: DataPaths): ResultOf<typeof nodeAptLastCheck> {
  const plan = planFile.read(paths);
  return plan ? { time: Math.floor(plan.timeMs / 1000), updates: [...plan.updates] } : {};
}

/** apt can be configured to read other files than those of `inputsKey`, so a plan is also refreshed by age. */
const refreshAfterMs = 3600_000;

/** apt and dpkg replace files by renaming, which changes the directory. Users also edit the settings in place. */
function inputsKey(root: string): string {
  const settings = ['', 'apt.conf.d', 'sources.list.d', 'preferences.d']
    .map((name) => join(root, 'etc/apt', name))
    .flatMap((folder) => readDirOrEmpty(folder).map((name) => join(folder, name)));
  return [join(root, 'var/lib/dpkg/status'), join(root, 'var/lib/apt/lists'), ...settings]
    .map((path) => statSync(path, { throwIfNoEntry: false })?.mtimeMs)
    .join();
}

export class PlanCache {
  private cached: CachedPlan | undefined;
  private running: { readonly key: string; readonly plan: Promise<UpgradePlan> } | undefined;
  /** While this is set, neither the plan in memory nor the stored one is used. */
  private isCleared = false;

  constructor(
    private readonly simulate: () => Promise<UpgradePlan>,
    private readonly root = '/',
  ) {}

  /** Waits for apt only if its files have changed. A plan that is merely old is refreshed in the background. */
  async get(paths?: DataPaths): Promise<UpgradePlan> {
    const key = inputsKey(this.root);
    if (paths && this.cached?.key !== key) this.cached = planFile.read(paths);
    if (this.isCleared || this.cached?.key !== key) return this.refresh(paths);
    const { key: _key, timeMs, sources, ...plan } = this.cached;
    // A failure clears the cache, so the next call reports it.
    if (Math.abs(Date.now() - timeMs) > refreshAfterMs) this.refresh(paths).catch(() => {});
    return { ...plan, sources: new Map(sources) };
  }

  refresh(paths?: DataPaths): Promise<UpgradePlan> {
    const key = inputsKey(this.root);
    if (this.running?.key === key) return this.running.plan;
    const isLatest = () => this.running?.plan === plan;
    const plan: Promise<UpgradePlan> = this.simulate().then(
      async (result) => {
        if (!isLatest()) return result;
        this.cached = { ...result, sources: [...result.sources], key, timeMs: Date.now() };
        this.isCleared = false;
        this.running = undefined;
        // On a full disk, the other processes run apt themselves.
        if (paths) await planFile.write(paths, this.cached).catch(() => {});
        return result;
      },
      (error: unknown) => {
        if (isLatest()) this.clear();
        throw error;
      },
    );
    this.running = { key, plan };
    return plan;
  }

  clear(): void {
    this.isCleared = true;
    this.running = undefined;
  }
}
