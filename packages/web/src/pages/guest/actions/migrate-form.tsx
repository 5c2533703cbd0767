import type { MigrationOutlook } from '@ryokan/api/methods/migration/outlook.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useNavigate } from 'react-router';
import { guestNameOf } from '../../../api/guest-names.ts';
import { useOfflineNodeNames, useResources } from '../../../api/hooks.ts';
import { useNodesInMaintenance } from '../../../api/maintenance.ts';
import { type ApiRequest, sendRequests } from '../../../api/request.ts';
import { type Guest, guestDisplayName } from '../../../api/rows.ts';
import { useStorages, useTargetStorages } from '../../../api/volumes.ts';
import { describeError } from '../../../components/feedback/error-notice.tsx';
import { useChoice } from '../../../forms/core/shown-state.ts';
import { SelectField } from '../../../forms/fields.tsx';
import { type Check, FormDialog } from '../../../forms/form-dialog.tsx';
import { StorageSelect } from '../../../forms/storage-select.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';
import { localized } from '../../../i18n/messages.ts';
import { useFormat } from '../../../util/use-format.ts';
import { applyChange, type ConfigChange, changeRequest } from '../config/apply-change.ts';
import type { DialogTarget } from '../config/dialog-target.ts';

/** An empty storage ID keeps each disk on the storage with the same name. */
export const sameStorage = '';

interface Props {
  readonly guest: Guest;
  readonly content: 'images' | 'rootdir';
  /** The query that `found` comes from. */
  readonly query: { readonly error: Error | null; readonly refetch: () => unknown };
  readonly found: MigrationOutlook | undefined;
  readonly help: string;
  /** Findings that apply to one type of guest only. */
  readonly checks?: readonly Check[];
  readonly checking?: boolean;
  readonly submit: string;
  readonly move: (target: string, storage: string) => ApiRequest;
  /** A config change that the migration needs first. */
  readonly preparation?: { readonly target: DialogTarget; readonly change: ConfigChange } | undefined;
  readonly onClose: () => void;
}

/** The part of the migration dialog that VMs and containers share. */
export function MigrateForm(props: Props) {
  const { guest, content, query, found, preparation } = props;
  const t = useT();
  const format = useFormat();
  const offline = useOfflineNodeNames();
  const { nodes: allowed = [], disks = [], excluded = {} } = found ?? {};
  // A node that does not respond reports no obstacles, so the API lists it as allowed.
  const nodes = allowed.filter((node) => !offline.includes(node));
  const inMaintenance = useNodesInMaintenance();
  const [target, setTarget] = useChoice(
    nodes,
    nodes.find((node) => !inMaintenance.includes(node)),
  );
  // The migration of an HA guest becomes a request to HA, which has no target storage.
  const isManaged = guest.hastate !== undefined && guest.hastate !== 'ignored';
  const { storages, loaded } = useStorages(isManaged ? '' : target, content);
  const names = disks.length > 0 ? storages.map((entry) => entry.storage) : [];
  const targets = useTargetStorages(isManaged ? '' : target, content).storages.filter((entry) =>
    names.includes(entry.storage),
  );
  const [storage, setStorage] = useChoice([sameStorage, ...targets.map((entry) => entry.storage)]);
  const checks = [...useChecks(props, nodes), ...(props.checks ?? [])];
  const host = useResources().rows.find((row) => row.type === 'node' && row.node === target);
  const freeMemory = (host?.maxmem ?? Number.POSITIVE_INFINITY) - (host?.mem ?? 0);
  const memory = guest.status === 'running' ? (guest.maxmem ?? 0) : 0;
  const sources =
    storage === sameStorage && loaded ? disks.map(({ volid }) => volid.split(':')[0] ?? '') : [];
  const absent = sources.find((name) => !names.includes(name));
  const size = disks.reduce((sum, disk) => sum + (disk.size ?? 0), 0);
  const other = targets[0]?.storage;
  // Local devices, discs and a missing storage have their own notes, which offer a remedy.
  const isExplained =
    found?.localResources.length || found?.discs.length || (absent && other) || storage !== sameStorage;
  const refusal = textIn(found?.refusals[target] ?? {}, 'reason');
  if (refusal && !isExplained) checks.push({ state: 'warning', text: localized(refusal) });
  if (found?.unchecked.includes(target))
    checks.push({ state: 'info', text: t('migrate.unchecked', { node: target }) });
  const reasons = [
    ...allowed.filter((node) => offline.includes(node)).map((node) => t('check.nodeOffline', { node })),
    ...Object.entries(excluded).map(([node, blockingReasons]) => reasonOf(node, blockingReasons, t)),
  ];
  // The checks explain a refusal better than the dry run, which also cannot see the effect of the preparation.
  const isRefused = refusal || preparation || checks.some(({ state }) => state === 'error');
  const isPreviewed = guest.type === 'qemu' && disks.length > 0 && target !== '' && !isRefused;
  return (
    <FormDialog
      title={t('migrate.title', { name: guestDisplayName(guest) })}
      submit={props.submit}
      ready={target !== ''}
      checks={checks}
      checking={(!found && !query.error) || props.checking}
      onClose={props.onClose}
      preview={isPreviewed}
      request={[
        preparation && changeRequest(preparation.target, preparation.change),
        props.move(target, storage),
      ]}
      onSubmit={async () => {
        if (preparation) await applyChange(preparation.target, preparation.change, false);
        return sendRequests(props.move(target, storage));
      }}
    >
      <SelectField
        id="target"
        label={t('clone.target')}
        value={target}
        onChange={setTarget}
        choices={nodes}
        help={found && [props.help, ...reasons].map((line) => <div key={line}>{line}</div>)}
        warning={
          inMaintenance.includes(target)
            ? t('check.nodeInMaintenance', { node: target })
            : memory > freeMemory
              ? t('check.lowMemory', {
                  node: target,
                  free: format.bytes(freeMemory),
                  size: format.bytes(memory),
                })
              : undefined
        }
      />
      {disks.length > 0 ? (
        <StorageSelect
          id="target-storage"
          name={['targetstorage', 'target-storage']}
          label={t('clone.storage')}
          value={storage}
          onChange={setStorage}
          empty={t('migrate.keepStorage')}
          storages={targets}
          size={size}
          help={
            <>
              {t('migrate.localDisks')}
              {disks.map((disk) => (
                <div key={disk.volid}>
                  {disk.volid} {disk.size === undefined ? null : `(${format.bytes(disk.size)})`}
                </div>
              ))}
              {isManaged ? <div>{t('migrate.haKeepsStorage')}</div> : null}
            </>
          }
          warning={
            // The list is empty for a user who may not see the storages.
            absent !== undefined && other !== undefined
              ? t('check.storageNotOnNode', { storage: absent, node: target })
              : undefined
          }
          remedy={
            absent !== undefined && other !== undefined
              ? { text: t('check.useStorage', { storage: other }), run: () => setStorage(other) }
              : undefined
          }
        />
      ) : null}
    </FormDialog>
  );
}

function useChecks({ guest, query, found, onClose }: Props, nodes: readonly string[]): Check[] {
  const t = useT();
  const navigate = useNavigate();
  if (query.error) {
    const remedy = { text: t('action.retry'), run: query.refetch };
    return [{ state: 'error', text: describeError(query.error, t).text, remedy }];
  }
  if (!found) return [];
  const checks: Check[] = [];
  if (nodes.length === 0) checks.push({ state: 'error', text: t('migrate.noNode') });
  if (found.localResources.length > 0) {
    const isVm = guest.type === 'qemu';
    const run = () => {
      onClose();
      navigate(`/${guest.type}/${guest.vmid}/${isVm ? 'hardware' : 'resources'}`);
    };
    checks.push({
      state: 'error',
      text: t('migrate.localResources', { keys: found.localResources.join(', ') }),
      remedy: { text: t(isVm ? 'check.openHardware' : 'check.openResources'), run },
    });
  }
  if (found.dependentHaResources.length > 0)
    checks.push({
      state: 'info',
      text: t('migrate.companions', { guests: namesOf(found.dependentHaResources) }),
    });
  return checks;
}

const namesOf = (sids: readonly string[]) => sids.map((sid) => guestNameOf(sid)).join(', ');

function reasonOf(node: string, blockingReasons: MigrationOutlook['excluded'][string], t: Translate): string {
  const {
    unavailable_storages: storages,
    unavailable_bridges: bridges,
    missing_cpu_flags: flags,
    'unavailable-resources': devices,
  } = blockingReasons;
  const blocking = blockingReasons['blocking-ha-resources'] ?? [];
  const haReason = textIn(blockingReasons, 'ha-reason');
  if (haReason) return `${node}: ${localized(haReason)}`;
  if (storages) return t('migrate.missingStorages', { node, storages: storages.join(', ') });
  if (bridges) return t('migrate.missingBridges', { node, bridges: bridges.join(', ') });
  if (devices) return t('migrate.missingDevices', { node, devices: devices.join(', ') });
  if (flags) return t('migrate.missingCpuFlags', { node, flags: flags.join(', ') });
  return t('migrate.blocked', { node, guests: namesOf(blocking.map(({ sid }) => sid)) });
}
