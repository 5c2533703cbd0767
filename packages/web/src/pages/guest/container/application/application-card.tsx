import { Button } from '@patternfly/react-core';
import { ociImageFields } from '@ryokan/api/schema/lxc-config.ts';
import { readPropertyString } from '@ryokan/api/schema/property-string.ts';
import { useState } from 'react';
import { Link } from 'react-router';
import { canOnGuest, useCan } from '../../../../api/privileges.ts';
import { pathOf } from '../../../../api/rows.ts';
import { Facts, Panel } from '../../../../components/facts.tsx';
import { useT } from '../../../../i18n/index.ts';
import type { GuestTabProps } from '../../tab-props.ts';
import { NewerImage } from './newer-image.tsx';
import { restartChoices } from './option-rows.ts';
import { UpdateDialog } from './update-dialog.tsx';

const updatePrivileges = ['VM.Config.Disk', 'VM.Config.Options', 'VM.PowerMgmt'];

/** Shows the image of an application container, and offers its log and its update. */
export function ApplicationCard({
  guest,
  state,
  config,
}: GuestTabProps & { config: Readonly<Record<string, unknown>> }) {
  const t = useT();
  const can = useCan();
  const [isUpdating, setUpdating] = useState(false);
  const { reference, digest, check } =
    readPropertyString(ociImageFields, String(config['oci-image'] ?? '')).value ?? {};
  const policy = restartChoices.find(({ value }) => value === config.restart) ?? restartChoices[0];
  const may = (privilege: string) => !guest.template && canOnGuest(can, guest, privilege);
  return (
    <Panel
      title={t('app.title')}
      className="ry-application"
      actions={
        <>
          {may('VM.Console') ? <Link to={`${pathOf(guest)}/log`}>{t('app.showLog')}</Link> : null}
          {updatePrivileges.every(may) ? (
            <Button
              variant="secondary"
              size="sm"
              isDisabled={Boolean(state.lock)}
              onClick={() => setUpdating(true)}
            >
              {t('app.update')}
            </Button>
          ) : null}
        </>
      }
    >
      <Facts
        rows={[
          [t('app.image'), reference ?? t('app.fromTemplate')],
          [t('app.restart'), t(policy.words)],
        ]}
      />
      {reference ? (
        <NewerImage
          key={`${guest.vmid} ${reference} ${digest}`}
          node={guest.node}
          vmid={guest.vmid}
          digest={digest}
          isAutomatic={Boolean(check)}
        />
      ) : null}
      {isUpdating ? (
        <UpdateDialog guest={guest} reference={reference} onClose={() => setUpdating(false)} />
      ) : null}
    </Panel>
  );
}
