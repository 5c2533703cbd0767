import { lxcMigrate, lxcMigratePrecondition } from '@ryokan/api/methods/migration/lxc-migration.ts';
import { migrationOutlook } from '@ryokan/api/methods/migration/outlook.ts';
import { qemuMigrate, qemuMigratePrecondition } from '@ryokan/api/methods/migration/qemu-migration.ts';
import { useGuestConfig } from '../../../api/hooks.ts';
import { canOnGuest, useCan } from '../../../api/privileges.ts';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { volumeName } from '../../../api/volumes.ts';
import type { Check } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { readDrive } from '../config/config-model.ts';
import { changeDrive } from '../config/device-change.ts';
import { MigrateForm, sameStorage } from './migrate-form.tsx';

interface Props {
  readonly guest: Guest;
  readonly onClose: () => void;
}

/**
 * Dialog for migrating a running or stopped guest to another node. Shows which disks and guests will move
 * with it.
 */
export default function MigrateDialog(props: Props) {
  return props.guest.type === 'lxc' ? <MigrateContainer {...props} /> : <MigrateVm {...props} />;
}

function MigrateVm({ guest, onClose }: Props) {
  const t = useT();
  const { node, vmid } = guest;
  const query = useCall(qemuMigratePrecondition, { node, vmid }, { staleTime: 0 });
  const { data } = query;
  const found = data && migrationOutlook(data);
  const discs = useLocalDiscs(guest, found?.discs ?? []);
  return (
    <MigrateForm
      guest={guest}
      onClose={onClose}
      content="images"
      query={query}
      checks={discs.checks}
      checking={discs.isChecking}
      submit={t(discs.eject ? 'check.ejectAndMigrate' : 'migrate.submit')}
      found={found}
      help={t(data?.running ? 'migrate.online' : 'migrate.offline')}
      preparation={discs.eject}
      move={(target, storage) =>
        requestOf(qemuMigrate, {
          node,
          vmid,
          target,
          ...(data?.running ? { online: true } : {}),
          ...(found?.disks.length ? { 'with-local-disks': true } : {}),
          ...(storage === sameStorage ? {} : { targetstorage: storage }),
        })
      }
    />
  );
}

function MigrateContainer({ guest, onClose }: Props) {
  const t = useT();
  const { node, vmid } = guest;
  const query = useCall(lxcMigratePrecondition, { node, vmid }, { staleTime: 0 });
  const { data } = query;
  return (
    <MigrateForm
      guest={guest}
      onClose={onClose}
      content="rootdir"
      query={query}
      submit={t('migrate.submit')}
      found={data && migrationOutlook(data)}
      help={t(data?.running ? 'migrate.restart' : 'migrate.offlineContainer')}
      move={(target, storage) =>
        requestOf(lxcMigrate, {
          node,
          vmid,
          target,
          ...(data?.running ? { restart: true } : {}),
          ...(storage === sameStorage ? {} : { 'target-storage': storage }),
        })
      }
    />
  );
}

/** Local ISO images keep a VM from migrating. They are ejected first if the user may do that. */
function useLocalDiscs(guest: Guest, volids: readonly string[]) {
  const t = useT();
  const can = useCan();
  const query = useGuestConfig(guest);
  const config = query.data;
  const drives = Object.entries(config ?? {}).filter(([key]) => /^(ide|sata|scsi)\d+$/.test(key));
  const { node } = guest;
  const mayEject = canOnGuest(can, guest, 'VM.Config.CDROM');
  const change: Record<string, string> = {};
  const checks = volids.map((volid): Check => {
    const name = volumeName(volid);
    const holding = drives.filter(([key, text]) => readDrive(key, String(text))?.file === volid);
    if (!mayEject || holding.length === 0)
      return { state: 'error', text: t('check.discStays', { name, node }) };
    for (const [key, text] of holding)
      change[key] = changeDrive(key, String(text), { file: 'none', size: undefined });
    const key = holding.map(([driveKey]) => driveKey).join(', ');
    return { state: 'warning', text: t('check.discEjected', { name, node, key }) };
  });
  const target = { type: guest.type, node, vmid: guest.vmid, digest: config?.digest };
  return {
    checks: query.isPending ? [] : checks,
    isChecking: query.isPending && volids.length > 0,
    eject: Object.keys(change).length > 0 ? { target, change } : undefined,
  };
}
