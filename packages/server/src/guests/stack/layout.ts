/** The names of what Ryokan keeps in a stack. */
import { projectFilters } from '@ryokan/api/schema/images/stack.ts';

/** Holds what Ryokan remembers about the project. It is part of each snapshot and backup. */
export const stateFolder = '/srv/.stack';

/** The systemd unit that starts the services at boot, and stops them at shutdown. */
export const stackUnit = 'stack.service';

/** Prints the IDs of the project's containers. */
export const listContainerIds = `docker ps -aq ${projectFilters}`;

/** The node's lock that a launch or a change of the stack holds. */
export const stackLock = (vmid: number): string => `stack-${vmid}`;
