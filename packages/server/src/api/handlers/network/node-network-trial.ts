/**
 * Handlers that report, confirm or revert a trial of a host network change. Applying the change is a task,
 * see api/handlers/node/node-tasks.ts.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  nodeNetworkChange,
  nodeNetworkConfirm,
  nodeNetworkKeep,
  nodeNetworkMigrate,
  nodeNetworkReturn,
  nodeNetworkRevert,
} from '@ryokan/api/methods/network/node-network-trial.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { interfacesPath } from '../../../network/host/draft.ts';
import { changedStanzas } from '../../../network/host/interfaces-diff.ts';
import { otherManager, readOnlyReason } from '../../../network/host/manager.ts';
import {
  draftMigration,
  draftReverseMigration,
  readMigration,
} from '../../../network/host/migration/migration.ts';
import { hostNetwork, problemsOf } from '../../../network/host/overview.ts';
import {
  matchesConfirmationCode,
  readTrial,
  remainingSeconds,
  trialFolder,
} from '../../../network/host/trial/state.ts';
import { activeTrial, confirmNetworkTrial, decideNetworkTrial } from '../../../network/host/trial/trial.ts';
import { isNewConnection } from '../../../network/new-connection.ts';
import { shownLine } from '../../../node/logs/shown-config.ts';
import { changedLines } from '../../../util/line-diff.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { type HandlerTable, Reply } from '../../handler-table.ts';

/** Returns the network manager that the host can migrate from or switch back to. */
function migrationState(): { manager?: string; former?: string } {
  const manager = otherManager();
  const former = readMigration()?.manager;
  return manager ? { manager } : former ? { former } : {};
}

export function trialHandlers(table: HandlerTable, services: DaemonServices): void {
  const { membership, settings } = services;
  table.on(nodeNetworkChange, async (_params, { connectedAt }) => {
    const network = await hostNetwork();
    const { current, draft } = network;
    const reason = readOnlyReason();
    const trial = readTrial(trialFolder(services));
    const address = membership.members?.nodes[settings.node]?.address;
    const problems = reason ? [] : await problemsOf(network, address);
    // Close the connection if it was opened before the change. The UI's next poll then needs a new
    // connection, which proves that the node is still reachable.
    const close =
      trial?.phase === 'waiting' && !(await isNewConnection(services, connectedAt, trial.loadedAt));
    const response = {
      ...(reason ? { reason: reason.toJSON() } : {}),
      ...migrationState(),
      diff: draft === undefined ? [] : changedLines(current, draft),
      stanzas:
        draft === undefined
          ? []
          : changedStanzas(current, draft, (line) => shownLine(interfacesPath(), line)),
      problems: problems.map(({ text, ...problem }) => ({
        ...problem,
        text: text.text,
        message: text.toJSON(),
      })),
      // An SDN trial needs no confirmation, and its task reports it.
      ...(trial && !trial.sdn
        ? {
            trial: {
              phase: trial.phase,
              remaining: remainingSeconds(trial),
              checks: [...trial.checks],
              ...withTexts({ log: trial.log }),
            },
          }
        : {}),
    };
    return close ? new Reply(response, {}, { close }) : response;
  });
  table.on(
    nodeNetworkKeep,
    async (_params, { connectedAt }) => {
      await confirmNetworkTrial(services, connectedAt);
      return null;
    },
    { plan: () => void skipInDryRun('keeps the network configuration that is on trial') },
  );
  table.on(
    nodeNetworkRevert,
    async () => {
      await decideNetworkTrial(services, 'revert');
      return null;
    },
    { plan: () => void skipInDryRun('reverts the network configuration that is on trial') },
  );
  for (const [method, draft, effect] of [
    [nodeNetworkMigrate, draftMigration, 'drafts a configuration of ifupdown2'],
    [nodeNetworkReturn, draftReverseMigration, 'drafts the return to the previous network manager'],
  ] as const)
    table.on(
      method,
      async () => {
        await draft();
        return null;
      },
      { plan: () => void skipInDryRun(effect) },
    );
  const assertConfirmationCode = (node: string, code: string) => {
    const trial = activeTrial(services);
    if (node !== settings.node || !trial || !matchesConfirmationCode(trial, code))
      throw new RyokanError(
        'forbidden',
        msg`[network.wrongCode] this confirmation code is not valid on this node, or has expired`,
      );
  };
  table.on(
    nodeNetworkConfirm,
    async ({ node, 'confirmation-code': code }, { connectedAt }) => {
      assertConfirmationCode(node, code);
      await confirmNetworkTrial(services, connectedAt);
      return null;
    },
    {
      plan({ node, 'confirmation-code': code }) {
        assertConfirmationCode(node, code);
        skipInDryRun('keeps the network configuration that is on trial');
      },
    },
  );
}
