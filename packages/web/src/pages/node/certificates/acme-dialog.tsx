import { Button } from '@patternfly/react-core';
import type { ResultOf } from '@ryokan/api/method.ts';
import { acmePluginList } from '@ryokan/api/methods/cluster/acme.ts';
import { acmeDomainKeys, standalonePlugin } from '@ryokan/api/methods/node/acme-options.ts';
import { nodeConfigGet, nodeConfigSet } from '@ryokan/api/methods/node/node-options.ts';
import { Fragment, useState } from 'react';
import { useCall } from '../../../api/query.ts';
import { requestOf } from '../../../api/request.ts';
import { describeError } from '../../../components/feedback/error-notice.tsx';
import { useEditForm } from '../../../forms/core/edit-form.ts';
import { useFields } from '../../../forms/core/use-fields.ts';
import { SelectField, TextField } from '../../../forms/fields.tsx';
import { FormDialog } from '../../../forms/form-dialog.tsx';
import { useT } from '../../../i18n/index.ts';
import { type AcmeDomain, acmeOptionsOf, acmeSettingsOf, domainsWithPlugin } from './acme-settings.ts';

const emptyDomain: AcmeDomain = { domain: '', plugin: standalonePlugin };

/** Edits the ACME account and the domains of a node. A domain whose name is cleared is removed. */
export function AcmeSettingsDialog(props: {
  node: string;
  config: ResultOf<typeof nodeConfigGet>;
  accounts: readonly string[];
  onClose: () => void;
}) {
  const t = useT();
  const { node, accounts } = props;
  const form = useEditForm(nodeConfigSet, props.config);
  const [initial] = useState(() => acmeSettingsOf(props.config));
  const [{ account }, bind] = useFields({ account: initial.account });
  const [rows, setRows] = useState(initial.domains.length > 0 ? initial.domains : [emptyDomain]);
  const pluginList = useCall(acmePluginList, {});
  const plugins = pluginList.data?.map(({ plugin }) => plugin) ?? [];
  const domains = rows.flatMap(({ domain, plugin, alias = '' }) =>
    domain.trim() === ''
      ? []
      : [
          {
            domain: domain.trim(),
            plugin,
            ...(plugin !== standalonePlugin && alias.trim() ? { alias: alias.trim() } : {}),
          },
        ],
  );
  const hasTooMany = domainsWithPlugin(domains).length > acmeDomainKeys.length;
  const change = (at: number, values: Partial<AcmeDomain>) =>
    setRows(rows.map((row, index) => (index === at ? { ...row, ...values } : row)));
  return (
    <FormDialog
      title={t('certs.editAcme')}
      ready={!hasTooMany}
      onClose={props.onClose}
      request={requestOf(nodeConfigSet, { ...form.changesWith(acmeOptionsOf({ account, domains })), node })}
      refresh={[nodeConfigGet]}
    >
      <SelectField
        {...bind('account', 'acme-account')}
        label={t('certs.account')}
        choices={[...new Set([initial.account, ...accounts])]}
      />
      {rows.map((row, at) => (
        // biome-ignore lint/suspicious/noArrayIndexKey: rows are only appended
        <Fragment key={at}>
          <TextField
            id={`acme-domain-${at}`}
            label={t('certs.domain', { number: at + 1 })}
            help={t('certs.domainHelp')}
            placeholder="pve1.example.com"
            mono
            value={row.domain}
            onChange={(domain) => change(at, { domain })}
          />
          <SelectField
            id={`acme-plugin-${at}`}
            label={t('certs.challenge')}
            help={row.plugin === standalonePlugin ? t('certs.httpHelp') : undefined}
            problem={
              hasTooMany && row.plugin !== standalonePlugin
                ? t('certs.tooManyDomains', { limit: acmeDomainKeys.length })
                : undefined
            }
            value={row.plugin}
            warning={pluginList.error ? describeError(pluginList.error, t).text : undefined}
            onChange={(plugin) => change(at, { plugin })}
            choices={[...new Set([standalonePlugin, ...plugins, row.plugin])].map((value) => ({
              value,
              label: value === standalonePlugin ? 'HTTP' : value,
            }))}
          />
          {row.plugin === standalonePlugin ? null : (
            <TextField
              id={`acme-alias-${at}`}
              label={t('certs.alias')}
              help={t('certs.aliasHelp')}
              mono
              value={row.alias ?? ''}
              onChange={(alias) => change(at, { alias })}
            />
          )}
        </Fragment>
      ))}
      <div>
        <Button variant="link" isInline onClick={() => setRows([...rows, emptyDomain])}>
          {t('certs.addDomain')}
        </Button>
      </div>
    </FormDialog>
  );
}
