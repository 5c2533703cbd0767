import { Button, Form } from '@patternfly/react-core';
import type { ImportMetadata } from '@ryokan/api/import-plan.ts';
import { qemuCreate } from '@ryokan/api/methods/qemu/qemu.ts';
import { validate } from '@ryokan/api/validate.ts';
import { useState } from 'react';
import { useNavigate } from 'react-router';
import { useNextVmid } from '../../api/hooks.ts';
import { trackTask } from '../../api/run.ts';
import { api } from '../../api/session.ts';
import { ErrorNotice } from '../../components/feedback/error-notice.tsx';
import { Loading } from '../../components/feedback/loading.tsx';
import { useDefaultBridge } from '../../forms/bridge-field.tsx';
import { FormContext, useFormState } from '../../forms/core/form-state.ts';
import { forgetUnsavedInput, useLeaveGuard } from '../../forms/core/unsaved-input.ts';
import { bindingsOf } from '../../forms/core/use-fields.ts';
import { CheckField, NumberField, SelectField, TextField } from '../../forms/fields.tsx';
import { usePoolField } from '../../forms/pool-field.tsx';
import { VmidField } from '../../forms/vmid-field.tsx';
import { useWizardStorages } from '../../forms/wizard/storage-field.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useLeave } from '../../util/use-leave.ts';
import { DiskChoiceFields, NetChoiceFields } from './choice-fields.tsx';
import { DetectedSettings } from './detected-settings.tsx';
import { draftOf, type ImportDraft, importParams, problemsOf } from './import-draft.ts';

interface FormProps {
  readonly node: string;
  readonly metadata: ImportMetadata;
}

/** Shows the import form once the data for its defaults has loaded. */
export function ImportForm({ node, metadata }: FormProps) {
  const { storages, loaded } = useWizardStorages(node, 'images');
  const { bridge = '', loaded: bridgesLoaded } = useDefaultBridge(node, undefined);
  if (!loaded || !bridgesLoaded) return <Loading />;
  const first = {
    vmid: '',
    storage: storages[0]?.storage ?? '',
    bridge,
  };
  return <Choices node={node} metadata={metadata} start={draftOf(metadata, first)} />;
}

function Choices({ node, metadata, start }: FormProps & { start: ImportDraft }) {
  const t = useT();
  const navigate = useNavigate();
  const [entered, setDraft] = useState(start);
  const [error, setError] = useState<unknown>();
  const [busy, setBusy] = useState(false);
  const [typedVmid, setVmid] = useState<string>();
  const nextid = useNextVmid(busy);
  const draft = { ...entered, vmid: typedVmid ?? String(nextid ?? '') };
  const pool = usePoolField(undefined, draft.vmid.trim());
  const form = useFormState(true);
  const leave = useLeave();
  const [initial] = useState(entered);
  useLeaveGuard(() => entered !== initial || typedVmid !== undefined);
  const change = (part: Partial<ImportDraft>) => setDraft((before) => ({ ...before, ...part }));
  const problems = problemsOf(node, metadata, draft);
  const problem = (key: string) => {
    const text = problems[key];
    return text === undefined ? undefined : localized(text);
  };
  const submit = async () => {
    const checked = validate(qemuCreate.params, importParams(node, metadata, draft));
    if (!form.check() || checked.errors) return;
    setBusy(true);
    setError(undefined);
    try {
      const upid = await api.call(qemuCreate, { ...checked.value, ...pool.params });
      const page = `/qemu/${draft.vmid.trim()}/summary`;
      trackTask(upid, page);
      forgetUnsavedInput();
      navigate(`${page}?task=${encodeURIComponent(upid)}`);
    } catch (failure) {
      setError(form.reject(failure));
      setBusy(false);
    }
  };
  const bind = bindingsOf(draft, change);
  return (
    <FormContext value={form.context}>
      <DetectedSettings metadata={metadata} />
      <Form
        className="ry-wizard-form"
        onSubmit={(event) => {
          event.preventDefault();
          void submit();
        }}
      >
        <h2>{t('import.change')}</h2>
        <div className="ry-form-grid">
          <VmidField
            id="vmid"
            value={draft.vmid}
            onChange={setVmid}
            problem={typedVmid === undefined ? undefined : problem('vmid')}
          />
          <TextField {...bind('name')} label={t('column.name')} problem={problem('name')} />
          <NumberField
            {...bind('cores')}
            label={t('hardware.cores')}
            required
            min={1}
            problem={problem('cores')}
          />
          <NumberField
            {...bind('memory')}
            label={t('column.memory')}
            unit="MiB"
            required
            min={16}
            problem={problem('memory')}
          />
          <SelectField
            {...bind('bios')}
            label={t('import.firmware')}
            choices={{ seabios: 'SeaBIOS (BIOS)', ovmf: 'OVMF (UEFI)' }}
          />
          {pool.field}
        </div>
        <DiskChoiceFields node={node} metadata={metadata} draft={draft} change={change} problem={problem} />
        <NetChoiceFields node={node} metadata={metadata} draft={draft} change={change} problem={problem} />
        <CheckField
          {...bind('prepareVirtio')}
          label={t('import.prepareVirtio')}
          help={t('import.prepareVirtioHelp')}
        />
        <CheckField {...bind('newMacs')} label={t('import.newMacs')} help={t('import.newMacsHelp')} />
        <CheckField {...bind('start')} label={t('import.start')} />
        {error ? <ErrorNotice title={t('import.failed')} error={error} /> : null}
        <div className="ry-wizard-buttons">
          <Button type="submit" isLoading={busy} isDisabled={busy || Object.keys(problems).length > 0}>
            {t('import.begin')}
          </Button>
          <Button variant="link" onClick={leave}>
            {t('action.cancel')}
          </Button>
        </div>
      </Form>
    </FormContext>
  );
}
