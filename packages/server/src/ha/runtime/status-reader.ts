/**
 * Reads the status documents for the manager and the agent, and parses each revision once. A damaged document reads as
 * its last intact content, so that HA keeps working and the document's next write repairs it.
 */
import { catalog } from '../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { presumedDisarm } from '../../guests/core/ha-start.ts';
import type { Revised } from '../env.ts';
import { type AgentStatus, type ManagerStatus, managerStatusDocument } from '../status.ts';

const agentDocument = catalog.haAgentStatus.as<AgentStatus>();
/** The manager rebuilds its status from the resources and their owners, as it does if the document is deleted. */
const emptyStatus: ManagerStatus = { master_node: '', timestamp: 0, node_status: {}, service_status: {} };

export class StatusReader {
  private lastManager: Revised<ManagerStatus> | undefined;
  private readonly agents = new Map<string, Revised<AgentStatus | undefined>>();

  manager(store: Pick<ConfigStore, 'get'>): Revised<ManagerStatus> | undefined {
    const doc = store.get(managerStatusDocument.path());
    if (doc?.revision !== this.lastManager?.revision)
      this.lastManager = doc && {
        revision: doc.revision,
        value: {
          ...emptyStatus,
          ...(managerStatusDocument.inspect(doc.text).value ?? {
            ...(this.lastManager?.value ?? { disarm: presumedDisarm(store) }),
            timestamp: 0,
          }),
        },
      };
    return this.lastManager;
  }

  agent(store: Pick<ConfigStore, 'get'>, node: string): AgentStatus | undefined {
    const doc = store.get(agentDocument.path(node));
    if (!doc) return undefined;
    const before = this.agents.get(node);
    if (before?.revision === doc.revision) return before.value;
    const value = agentDocument.parse(doc.text, node) ?? before?.value;
    this.agents.set(node, { revision: doc.revision, value });
    return value;
  }
}
