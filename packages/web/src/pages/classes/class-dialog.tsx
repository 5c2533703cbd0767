/** Creates or changes the plan of a class. Saving an unchanged plan applies it again. */
import {
  type ClassSummary,
  classApply,
  classList,
  classPreview,
} from '@ryokan/api/methods/guests/classes.ts';
import { launchOptions } from '@ryokan/api/methods/guests/launch.ts';
import type { RosterOptions } from '@ryokan/api/schema/pools/roster.ts';
import { useState } from 'react';
import { useOnlineNodeNames } from '../../api/hooks.ts';
import { usePathsWith } from '../../api/privileges.ts';
import { useCall } from '../../api/query.ts';
import { requestOf } from '../../api/request.ts';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { ChecksField } from '../../forms/checks-field.tsx';
import { type EditForm, useEditForm } from '../../forms/core/edit-form.ts';
import { rulesOf } from '../../forms/core/rules.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../forms/fields.tsx';
import { type Check, FormDialog } from '../../forms/form-dialog.tsx';
import { useT } from '../../i18n/index.ts';
import { LimitFields } from '../quotas/quota-dialogs.tsx';
import { RosterField } from './roster-field.tsx';
import { RosterPreview } from './roster-preview.tsx';

type Form = EditForm<typeof classApply>;

export function ClassDialog(props: {
  saved: ClassSummary | undefined;
  onSent: (poolid: string) => void;
  onClose: () => void;
}) {
  const t = useT();
  const { saved } = props;
  const form = useEditForm(classApply, saved && { ...saved, ...saved.limits });
  const [source, setSource] = useState(saved?.group === undefined ? 'roster' : 'group');
  const [images, setImages] = useState<readonly string[]>(saved?.image ?? []);
  const nodes = useOnlineNodeNames();
  const node = form.text('node').value || (nodes[0] ?? '');
  const parent = usePathsWith('Pool.Teach').find((path) => /^\/pool\/[^/]+$/.test(path));
  const poolid = form.text('poolid').value.trim();
  const roster = source === 'roster' ? form.text('roster').value : '';
  const group = source === 'group' ? form.text('group').value.trim() : '';
  const prefix = form.text('login-prefix').value.trim() || undefined;
  const [options, setOptions] = useState<RosterOptions>({});
  const hasPreview = roster !== '' && poolid !== '';
  // `everyMs` keeps the last preview while the next one loads.
  const preview = useCall(
    classPreview,
    { poolid, roster, ...options, 'login-prefix': prefix },
    { enabled: hasPreview, staleTime: 0, everyMs: 0 },
  );
  const keepsRoster = source === 'roster' && saved !== undefined && saved.group === undefined;
  const hasErrors = hasPreview && (preview.data?.errors.length ?? 0) > 0;
  const checks: Check[] = hasErrors ? [{ state: 'error', text: t('classes.rosterErrors') }] : [];
  const changes = form.changesWith({ image: [...images] });
  return (
    <FormDialog
      title={t(saved ? 'classes.edit' : 'classes.add')}
      submit={t(saved ? 'classes.apply' : 'classes.create')}
      wide
      rules={rulesOf(classApply)}
      ready={
        poolid !== '' &&
        (keepsRoster || roster !== '' || group !== '') &&
        !Number.isNaN(Number(form.text('end').value))
      }
      checks={checks}
      checking={hasPreview && preview.isFetching}
      request={requestOf(classApply, {
        ...changes,
        node,
        poolid,
        create: saved ? undefined : true,
        roster: roster || undefined,
        ...(roster === '' ? {} : options),
        group: group || undefined,
        ...(source === 'group' ? { 'login-prefix': undefined } : {}),
      })}
      refresh={[classList]}
      onSubmit={async (send) => {
        const upid = await send();
        props.onSent(poolid);
        return upid;
      }}
      onClose={props.onClose}
    >
      <div className="ry-form-grid ry-form-pairs">
        <TextField
          id="class-poolid"
          label={t('classes.pool')}
          help={
            saved
              ? undefined
              : t('classes.poolHelp', {
                  example: `${parent?.slice('/pool/'.length).concat('/') ?? ''}linux101`,
                })
          }
          required
          mono
          disabled={saved !== undefined}
          {...form.text('poolid')}
        />
        <TextField id="class-comment" label={t('classes.title')} {...form.text('comment')} />
        <SelectField
          id="class-source"
          label={t('classes.source')}
          choices={{ roster: t('classes.roster'), group: t('classes.group') }}
          value={source}
          onChange={setSource}
        />
        {source === 'group' ? (
          <TextField id="class-group" label={t('classes.group')} required mono {...form.text('group')} />
        ) : (
          <TextField
            id="class-login-prefix"
            label={t('classes.prefix')}
            mono
            {...form.text('login-prefix')}
          />
        )}
      </div>
      {source === 'roster' ? (
        <RosterField
          required={!keepsRoster}
          leaving={(hasPreview && preview.data?.leaving) || []}
          value={roster}
          onChange={(file) => {
            // Row and column numbers belong to one file.
            setOptions({});
            form.text('roster').onChange(file);
          }}
        />
      ) : null}
      {hasPreview && preview.data ? (
        <RosterPreview
          preview={preview.data}
          options={options}
          isOutdated={preview.isPlaceholderData}
          onChange={setOptions}
        />
      ) : null}
      {hasPreview && preview.error ? <ErrorNotice error={preview.error} /> : null}
      {nodes.length > 1 ? (
        <SelectField
          id="class-node"
          label={t('classes.node')}
          choices={nodes}
          {...form.text('node')}
          value={node}
        />
      ) : null}
      <GuestFields form={form} node={node} images={images} onImages={setImages} />
      <p className="ry-small-heading">{t('classes.limits')}</p>
      <LimitFields bind={form.text} />
    </FormDialog>
  );
}

function GuestFields(props: {
  form: Form;
  node: string;
  images: readonly string[];
  onImages: (images: readonly string[]) => void;
}) {
  const t = useT();
  const { form, node } = props;
  const { data } = useCall(launchOptions, { node }, { enabled: node !== '' });
  // A name of the catalog can mean a VM or a container. Any other image has only one type.
  const type = form.flag('container').value ? 'lxc' : 'qemu';
  const offers = (data?.images ?? []).filter(
    (offer) =>
      offer.type === type ||
      (offer.type === 'lxc' ? offer.kind === 'template' || offer.upload : offer.kind === 'template'),
  );
  const storages = [...new Set([...(data?.storages.qemu ?? []), ...(data?.storages.lxc ?? [])])];
  const automatic = t('classes.automatic');
  return (
    <>
      <CheckField id="class-container" label={t('classes.container')} {...form.flag('container')} />
      <ChecksField
        id="class-image"
        title={t('classes.images')}
        choices={offers.map(({ image, description }) => ({ value: image, label: description }))}
        chosen={props.images}
        onChange={props.onImages}
      />
      <div className="ry-form-grid ry-form-pairs">
        <NumberField
          id="class-guest-cores"
          label={t('classes.cores')}
          min={1}
          placeholder={automatic}
          {...form.text('guest-cores')}
        />
        <NumberField
          id="class-guest-memory"
          label={t('classes.memory')}
          unit="MiB"
          min={16}
          placeholder={automatic}
          {...form.text('guest-memory')}
        />
        <NumberField
          id="class-guest-disk"
          label={t('classes.disk')}
          unit="GiB"
          min={1}
          placeholder={automatic}
          {...form.text('guest-disk')}
        />
        <SelectField
          id="class-storage"
          label={t('tab.storage')}
          empty={automatic}
          choices={storages}
          {...form.text('storage')}
        />
        <SelectField
          id="class-bridge"
          label={t('classes.bridge')}
          empty={automatic}
          choices={data?.bridges ?? []}
          disabled={form.flag('own-networks').value}
          {...form.text('bridge')}
        />
      </div>
      <CheckField id="class-own-networks" label={t('classes.ownNetworks')} {...form.flag('own-networks')} />
      <CheckField id="class-forward-ssh" label={t('classes.forwardSsh')} {...form.flag('forward-ssh')} />
      <CheckField id="class-allow-create" label={t('quotas.allowCreate')} {...form.flag('allow-create')} />
    </>
  );
}
