/** One condition that a node must meet to start a guest. */
import type { AnyText } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';

export interface StartCheck {
  readonly name: string;
  /** The config key that the check is about. Absent if it covers the whole config. */
  readonly key?: string;
  /** The VNet that the node lacks if the check fails. */
  readonly vnet?: string;
  /** True if a VM that arrives by migration does not depend on the check. */
  readonly isColdStartOnly?: boolean;
  /** Returns why the start would fail on this node. Rejects if that cannot be determined. */
  run(services: GuestServices): Promise<AnyText | undefined>;
}
