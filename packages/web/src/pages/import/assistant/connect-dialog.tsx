/** Connects a source. The password is sent only after the user has confirmed the fingerprints of the server. */

import type { ResultOf } from '@ryokan/api/method.ts';
import {
  importIdentify,
  importSourceGuests,
  importSourceList,
  importSourceSet,
} from '@ryokan/api/methods/migration/import-assistant.ts';
import { storageCreate, storageList, storageUpdate } from '@ryokan/api/methods/storage/storage.ts';
import { useRef, useState } from 'react';
import { invalidate } from '../../../api/query.ts';
import { type ApiRequest, requestOf } from '../../../api/request.ts';
import { api } from '../../../api/session.ts';
import { CodeBlock } from '../../../components/code-block.tsx';
import { Facts } from '../../../components/facts.tsx';
import { useRootChecks } from '../../../components/root-button.tsx';
import { Advanced } from '../../../forms/core/advanced.tsx';
import { type EditForm, useEditForm } from '../../../forms/core/edit-form.ts';
import { rulesOf } from '../../../forms/core/rules.ts';
import { useShownState } from '../../../forms/core/shown-state.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { DialogSteps } from '../../../forms/dialog-steps.tsx';
import { AreaField, CheckField, NumberField, SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog, stayOpen } from '../../../forms/form-dialog.tsx';
import { type Translate, useT } from '../../../i18n/index.ts';

export type Source = ResultOf<typeof importSourceList>[number];
type Pins = ResultOf<typeof importIdentify>;

const sourceTypes = ['pve', 'esxi', 'vmx'] as const;
const steps = ['assistant.source', 'assistant.identity'] as const;

export const sourceTypeName = (type: Source['type'], t: Translate): string =>
  ({ pve: 'Proxmox VE', esxi: 'VMware ESXi', vmx: t('assistant.vmx') })[type];

export function ConnectDialog(props: {
  node: string;
  saved?: Source;
  /** Names that are in use. The API would replace such a source. */
  taken: readonly string[];
  onClose: (connected?: string) => void;
}) {
  const t = useT();
  const { node, saved } = props;
  const [{ type }, bind] = useFields({ type: saved?.type ?? 'pve' });
  const form = useEditForm(importSourceSet, undefined, {
    source: saved?.source ?? '',
    server: saved?.server ?? '',
    port: saved?.port ?? '',
    'ssh-port': saved?.['ssh-port'] ?? '',
    path: saved?.path ?? '',
    username: saved?.username ?? (type === 'pve' ? 'root@pam' : 'root'),
  });
  const {
    source = '',
    server = '',
    username = '',
    password = '',
    path = '',
    port,
    'ssh-port': sshPort,
  } = form.values;
  const ports = { ...(port ? { port } : {}), ...(type === 'pve' && sshPort ? { 'ssh-port': sshPort } : {}) };
  const [pins, setPins] = useState<Pins>();
  const [isConfirmed, setConfirmed] = useShownState(pins !== undefined, false);
  const connected = useRef<string>(undefined);
  const rootChecks = useRootChecks(type === 'vmx');
  const isTaken = props.taken.includes(source) && connected.current === undefined;
  const show = async (next?: Pins) => {
    setPins(next);
    setConfirmed(false);
    return stayOpen;
  };
  const connectRequest = (): ApiRequest => {
    if (type === 'vmx') return requestOf(importSourceSet, { node, source, type, path });
    if (type === 'pve')
      return requestOf(importSourceSet, { ...form.valuesWith({ path: '' }), ...pins, node, source, type });
    const login = { storage: source, username, password, ...ports, ...pins };
    return saved
      ? requestOf(storageUpdate, { ...login, ...(port ? {} : { delete: 'port' }) })
      : requestOf(storageCreate, { ...login, type, server, content: 'import' });
  };
  const submit = async (send: () => Promise<unknown>) => {
    if (type !== 'vmx' && !pins)
      return show(await api.call(importIdentify, { node, type, server, ...ports }));
    await send();
    connected.current = source;
    void invalidate(importSourceGuests, storageList);
    return invalidate(importSourceList);
  };
  const required = type === 'vmx' ? [source, path] : [source, server, username, password];
  const hasChanged = (['fingerprint', 'host-key'] as const).some(
    (key) => pins && saved?.[key] && saved[key]?.toLowerCase() !== pins[key]?.toLowerCase(),
  );
  return (
    <FormDialog
      wide
      title={t('assistant.connect')}
      header={
        type === 'vmx' ? null : (
          <DialogSteps label={t('storageWizard.steps')} steps={steps} current={steps[pins ? 1 : 0]} />
        )
      }
      submit={t(pins || type === 'vmx' ? 'assistant.connectSubmit' : 'word.next')}
      ready={pins ? isConfirmed : !isTaken && !required.includes('')}
      rules={rulesOf(importSourceSet)}
      checks={hasChanged ? [{ state: 'warning', text: t('assistant.identityChanged') }] : rootChecks}
      others={pins ? [{ text: t('word.back'), run: () => show() }] : []}
      failed=""
      request={(type === 'vmx' || pins) && connectRequest()}
      onSubmit={submit}
      onClose={() => props.onClose(connected.current)}
    >
      {pins ? (
        <>
          <Fingerprints server={server} type={type} pins={pins} />
          <CheckField
            id="source-confirmed"
            label={t('assistant.identityMatches')}
            value={isConfirmed}
            onChange={setConfirmed}
          />
        </>
      ) : (
        <>
          <div className="ry-form-grid">
            <SelectField
              {...bind('type', 'source-type')}
              label={t('storage.type')}
              disabled={saved !== undefined}
              choices={sourceTypes.map((value) => ({ value, label: sourceTypeName(value, t) }))}
            />
            <TextField
              id="source-name"
              label={t('column.name')}
              help={t('storage.nameHelp')}
              problem={isTaken ? t('assistant.taken') : undefined}
              disabled={saved !== undefined}
              required
              mono
              {...form.text('source')}
            />
          </div>
          <LoginFields type={type} form={form} isServerFixed={saved?.type === 'esxi'} />
        </>
      )}
    </FormDialog>
  );
}

function LoginFields(props: {
  type: Source['type'];
  form: EditForm<typeof importSourceSet>;
  isServerFixed: boolean;
}) {
  const t = useT();
  const { type, form } = props;
  if (type === 'vmx')
    return (
      <TextField
        id="source-path"
        label={t('storage.folder')}
        help={t('assistant.pathHelp')}
        placeholder="/mnt/datastore"
        required
        mono
        {...form.text('path')}
      />
    );
  return (
    <>
      <div className="ry-form-grid">
        <TextField
          id="source-server"
          label={t('word.server')}
          disabled={props.isServerFixed}
          required
          mono
          {...form.text('server')}
        />
        <NumberField
          id="source-port"
          label={t('word.port')}
          placeholder={type === 'pve' ? '8006' : '443'}
          {...form.text('port')}
        />
      </div>
      <div className="ry-form-grid">
        <TextField id="source-username" label={t('login.user')} required {...form.text('username')} />
        <TextField
          id="source-password"
          label={t('login.password')}
          type="password"
          required
          {...form.text('password')}
        />
      </div>
      {type === 'pve' ? (
        <Advanced title={t('assistant.ssh')}>
          <NumberField
            id="source-ssh-port"
            label={t('assistant.sshPort')}
            placeholder="22"
            {...form.text('ssh-port')}
          />
          <AreaField
            id="source-ssh-key"
            label={t('assistant.sshKey')}
            help={t('assistant.sshKeyHelp')}
            mono
            {...form.text('ssh-key')}
          />
        </Advanced>
      ) : null}
    </>
  );
}

function Fingerprints({ server, type, pins }: { server: string; type: Source['type']; pins: Pins }) {
  const t = useT();
  const shown = (text?: string) => text && <span className="ry-assistant-fingerprint">{text}</span>;
  const commands =
    type === 'pve'
      ? 'pvenode cert info\ncat /etc/ssh/ssh_host_*_key.pub | ssh-keygen -lf -'
      : 'openssl x509 -noout -fingerprint -sha256 -in /etc/vmware/ssl/rui.crt';
  return (
    <>
      <p>{t('assistant.identityHelp', { server })}</p>
      <Facts
        rows={[
          [t('assistant.certificate'), shown(pins.fingerprint)],
          [t('assistant.hostKey'), shown(pins['host-key'])],
        ]}
      />
      <CodeBlock title={t('assistant.identityCommand')} text={commands} />
    </>
  );
}
