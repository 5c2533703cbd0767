/** Queries the guest agent for the network interfaces of a VM. */
import type { GuestInterface } from '../../core/driver.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import type { QmpClient } from '../qmp/client.ts';
import { withGuestAgent } from './agent.ts';

/** Gives up quickly if the agent is busy, because the callers poll. */
export const agentInterfaces = (
  services: GuestServices,
  vmid: number,
  qmp?: () => Promise<QmpClient>,
): Promise<readonly GuestInterface[]> =>
  withGuestAgent(
    services,
    vmid,
    (agent) => agent.call<readonly GuestInterface[]>('guest-network-get-interfaces', {}, { timeout: 2_000 }),
    { lockTimeoutMs: 100, ...(qmp && { qmp }) },
  );
