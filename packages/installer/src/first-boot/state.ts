/** Pending setup for the first boot. Each part is removed from the file when it is done. */
import type { AlertSetup, PlannedCluster, PlannedStorage } from '../plan/plan.ts';

export const stateFolder = '/var/lib/ryokan-installer';
export const stateFile = `${stateFolder}/first-boot.json`;
/** The text above the login prompt of the console. */
export const bannerFile = '/etc/issue.d/ryokan.issue';

export interface NodeSetup {
  readonly mailto: string;
  readonly keyboard: string;
  readonly storages: readonly PlannedStorage[];
  readonly zfsPoolGuid?: string;
}

/** `link` is the address of this node. */
export type ClusterSetup = PlannedCluster & { readonly token: string; readonly link: string };

export interface FirstBootState {
  readonly node?: NodeSetup;
  readonly cluster?: ClusterSetup;
  readonly alerts?: AlertSetup;
}
