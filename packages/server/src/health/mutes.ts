/** Mutes are shared by the cluster. They are stored in `health/mutes.json`, by the ID of their finding. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { mutesPath } from '../config-store/documents/health-mutes.ts';
import { type ConfigStore, update } from '../config-store/store.ts';
import type { ReportedFinding } from '../host/health-reader.ts';
import { idsOnNodes } from './merge.ts';
import { nowSeconds, rankOf, type Severity } from './results.ts';

/** `node` and `subject` are those of the finding, and determine who may see the mute. */
export interface Mute extends Pick<ReportedFinding, 'node' | 'subject'> {
  readonly until: number;
  /** The highest severity that the mute covers. */
  readonly severity: Severity;
  readonly user: string;
  readonly comment?: string;
}

const unexpired = (text: string | undefined, now: number): Map<string, Mute> =>
  new Map(
    Object.entries(catalog.healthMutes.as<Record<string, Mute>>().parse(text) ?? {}).flatMap(([id, mute]) =>
      mute && mute.until > now ? [[id, mute] as const] : [],
    ),
  );

export const activeMutes = (store: Pick<ConfigStore, 'get'>, now = nowSeconds()): Map<string, Mute> =>
  unexpired(store.get(mutesPath)?.text, now);

export const covers = (mute: Mute | undefined, severity: Severity): boolean =>
  mute !== undefined && rankOf(severity) <= rankOf(mute.severity);

export function withMutes<Found extends ReportedFinding>(
  findings: readonly Found[],
  mutes: ReadonlyMap<string, Mute>,
): Found[] {
  return findings.map((found) => {
    const ofNodes = idsOnNodes(found).map((id) => mutes.get(id));
    const mute = mutes.get(found.id) ?? (ofNodes.every(Boolean) ? ofNodes[0] : undefined);
    return mute && covers(mute, found.severity) ? { ...found, 'muted-until': mute.until } : found;
  });
}

export const addMute = (store: ConfigStore, id: string, mute: Mute): Promise<void> =>
  changeMutes(store, mute.user, (mutes) => void mutes.set(id, mute));

/** Throws 'not-found' if the finding is not muted, or if `isVisible` rejects the mute. */
export const removeMute = (
  store: ConfigStore,
  id: string,
  author: string,
  isVisible: (mute: Mute) => boolean,
): Promise<void> =>
  changeMutes(store, author, (mutes) => {
    const mute = mutes.get(id);
    if (!mute || !isVisible(mute))
      throw new RyokanError('not-found', msg`[health.notMuted] the finding '${id}' is not muted`);
    mutes.delete(id);
  });

/** Also drops the mutes that have expired. */
async function changeMutes(
  store: ConfigStore,
  author: string,
  change: (mutes: Map<string, Mute>) => void,
): Promise<void> {
  const edit = (text: string | undefined) => {
    const mutes = unexpired(text, nowSeconds());
    change(mutes);
    return mutes.size === 0 ? null : `${JSON.stringify(Object.fromEntries(mutes), null, 1)}\n`;
  };
  await update(store, mutesPath, edit, { author });
}
