/** Source-side state of a VM migration. */

import type { Tunnels } from '../../transfer/tunnel.ts';
import type { SourceVolumesUndo } from '../left-volumes.ts';
import type { OutgoingMigration } from '../strategy.ts';
import type { VmOffer } from './offer.ts';
import type { SendOptions } from './send-running.ts';

export interface SourceState extends OutgoingMigration {
  readonly vmid: number;
  readonly tunnels: Tunnels;
  readonly volumesUndo: SourceVolumesUndo;
  readonly offer: VmOffer;
  readonly options: SendOptions;
}
