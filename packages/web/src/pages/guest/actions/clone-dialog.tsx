import { Radio } from '@patternfly/react-core';
import { lxcClone } from '@ryokan/api/methods/lxc/lxc-copy.ts';
import { qemuClone } from '@ryokan/api/methods/qemu/qemu-copy.ts';
import { useState } from 'react';
import { type GuestRef, guestDisplayName, kindOf } from '../../../api/guest-kinds.ts';
import { useGuestConfig, useOnlineNodeNames } from '../../../api/hooks.ts';
import { sendRequests } from '../../../api/request.ts';
import type { Guest } from '../../../api/rows.ts';
import { trackTask, waitForTaskSuccess } from '../../../api/run.ts';
import { diskContentOf, useStorages } from '../../../api/volumes.ts';
import { Alert } from '../../../components/feedback/alert.tsx';
import { CopyTargetFields } from '../../../forms/copy-target.tsx';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import type { DiskFormat } from '../../../forms/disk-formats.ts';
import { CheckField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { usePoolField } from '../../../forms/pool-field.tsx';
import { useNewVmid } from '../../../forms/vmid-field.tsx';
import { useT } from '../../../i18n/index.ts';
import { volumesOf } from '../config/config-model.ts';
import { cloneRequest, useFeatureBlockingReason } from './copy-calls.ts';
import { actionRequest, runAction } from './guest-run.ts';

/** An empty storage ID keeps each disk on its current storage. */
const sameStorage = '';

/** Dialog for creating a full clone of a guest or snapshot, or a linked clone of a template. */
export default function CloneDialog(props: {
  guest: Guest;
  template: boolean;
  snapshot?: string;
  onClose: () => void;
}) {
  const t = useT();
  const { guest, template, snapshot } = props;
  const { node, vmid } = guest;
  const nodes = useOnlineNodeNames();
  const config = useGuestConfig(guest).data;
  const { storages } = useStorages(node, diskContentOf(guest));
  const [{ name, start }, bind] = useFields({ name: '', start: false });
  const copyBlockingReason = useFeatureBlockingReason(guest, 'copy', snapshot);
  const linkBlockingReason = useFeatureBlockingReason(guest, 'clone', snapshot);
  const linkable = template && linkBlockingReason === undefined;
  const [wantsFull, setFull] = useState(!template);
  const full = wantsFull || !linkable;
  const [storage, setStorage] = useShownState(full, sameStorage);
  const [format, setFormat] = useShownState(full, '');
  const [target, setTarget] = useShownState(nodes.length > 1, node);
  const { newid, isFree, vmidField } = useNewVmid();
  const pool = usePoolField(vmid, newid);
  const volumes = config ? volumesOf(config).filter(({ key }) => !key.startsWith('unused')) : [];
  const used = storage ? [storage] : volumes.map(({ volid }) => volid.split(':')[0]);
  const unshared =
    target === node ? undefined : storages.find((entry) => used.includes(entry.storage) && !entry.shared);
  const clone = { type: guest.type, node: target, vmid: Number(newid) };
  const request = cloneRequest(guest, {
    newid: clone.vmid,
    full,
    ...pool.params,
    name: name.trim() || undefined,
    snapname: snapshot || undefined,
    storage: storage || undefined,
    format: (format || undefined) as DiskFormat | undefined,
    target: target === node ? undefined : target,
  });
  const ready = isFree && !(full && copyBlockingReason);
  return (
    <FormDialog
      title={
        snapshot
          ? t('clone.titleSnapshot', { name: snapshot })
          : t('clone.title', { name: guestDisplayName(guest) })
      }
      submit={t('clone.submit')}
      ready={ready}
      rules={rulesOf(guest.type === 'lxc' ? lxcClone : qemuClone)}
      onClose={props.onClose}
      request={[request, start && actionRequest(clone, 'start')]}
      preview={ready && guest.type === 'lxc' && guest.status === 'running' && [request]}
      onSubmit={async () => {
        const upid = await sendRequests(request);
        trackTask(upid, `/${guest.type}/${newid}/summary`);
        if (start) void startAfter(upid, clone);
      }}
    >
      <div className="ry-form-grid">
        {vmidField}
        <TextField
          {...bind('name', 'clone-name')}
          name={guest.type === 'lxc' ? 'hostname' : 'name'}
          label={t(guest.type === 'lxc' ? 'container.hostname' : 'column.name')}
          placeholder={`Copy-of-${kindOf(guest).short}-${guest.name ?? vmid}`}
        />
        {nodes.length > 1 ? (
          <SelectField
            id="target"
            label={t('clone.target')}
            value={target}
            onChange={setTarget}
            warning={unshared && t('check.cloneNotShared', { storage: unshared.storage })}
            remedy={{ text: t('check.cloneHere', { node }), run: () => setTarget(node) }}
            choices={nodes}
          />
        ) : null}
        {pool.field}
      </div>
      <fieldset className="ry-form-rows" aria-label={t('clone.kind')}>
        <Radio
          id="clone-linked"
          name="clone-kind"
          label={t('clone.linked')}
          description={
            template ? (linkBlockingReason ?? t('clone.linkedHelp')) : t('clone.linkedNeedsTemplate')
          }
          isDisabled={!linkable}
          isChecked={!full}
          onChange={() => setFull(false)}
        />
        <Radio
          id="clone-full"
          name="clone-kind"
          label={t('clone.full')}
          description={t('clone.fullHelp')}
          isChecked={full}
          onChange={() => setFull(true)}
        />
      </fieldset>
      {full && copyBlockingReason ? (
        <Alert isInline variant="warning" title={t('clone.impossible')}>
          {copyBlockingReason}
        </Alert>
      ) : null}
      {full ? (
        <CopyTargetFields
          type={guest.type}
          node={node}
          storage={storage}
          format={format}
          onChange={(next) => {
            setStorage(next.storage);
            setFormat(next.format);
          }}
          size={guest.maxdisk}
          same={t('clone.sameStorage')}
        />
      ) : null}
      <CheckField {...bind('start', 'clone-start')} label={t('clone.start')} help={t('clone.startHelp')} />
      <p className="ry-subtle">{t('clone.identity')}</p>
    </FormDialog>
  );
}

/** Starts the cloned guest once the clone task succeeds. A failed clone task is reported separately. */
async function startAfter(upid: string, clone: GuestRef): Promise<void> {
  const done = await waitForTaskSuccess(upid).then(
    () => true,
    () => false,
  );
  if (done) await runAction(clone, 'start');
}
