import { Button, ExpandableSection, Form } from '@patternfly/react-core';
import { clusterOptionsGet, clusterOptionsSet } from '@ryokan/api/methods/cluster/cluster.ts';
import { templateCatalogList } from '@ryokan/api/methods/storage/templates.ts';
import { useState } from 'react';
import { invalidate, useCall } from '../../api/query.ts';
import { api } from '../../api/session.ts';
import { useT } from '../../i18n/index.ts';
import { useFields } from '../core/use-fields.ts';
import { TextField } from '../fields.tsx';
import { FormError } from '../form-dialog.tsx';

/**
 * Settings for the datacenter's template catalog URL. Expands automatically if the configured catalog is
 * unreachable.
 */
export function CatalogueAddress({ wrong }: { wrong: boolean }) {
  const t = useT();
  const { data: options } = useCall(clusterOptionsGet, {});
  const [open, setOpen] = useState(false);
  const present = readCatalogue(options?.['template-catalogue']);
  return (
    <ExpandableSection
      toggleText={t('templates.settings')}
      isExpanded={open || wrong}
      onToggle={(_, next) => setOpen(next)}
    >
      {options ? (
        <AddressForm key={`${present.url},${present.keyring}`} {...present} digest={options.digest} />
      ) : null}
    </ExpandableSection>
  );
}

interface Address {
  readonly url: string;
  readonly keyring: string;
}

/** Parses the catalog option, which the API returns as either a property string or an object. */
function readCatalogue(option: unknown): Address {
  if (typeof option === 'object' && option !== null) {
    const { url = '', keyring = '' } = option as Partial<Record<keyof Address, unknown>>;
    return { url: String(url), keyring: String(keyring) };
  }
  const parts = typeof option === 'string' ? option.split(',') : [];
  const find = (key: string) => parts.find((part) => part.startsWith(`${key}=`))?.slice(key.length + 1);
  return {
    url: find('url') ?? parts.find((part) => /^https?:/.test(part)) ?? '',
    keyring: find('keyring') ?? '',
  };
}

/** The form is recreated when the address changes, so `digest` always belongs to the values that it started with. */
function AddressForm(props: Address & { digest: string | undefined }) {
  const t = useT();
  const [{ url, keyring }, bind] = useFields({ url: props.url, keyring: props.keyring });
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<unknown>();
  const save = async () => {
    setBusy(true);
    setError(undefined);
    try {
      const catalogue = [`url=${url.trim()}`, ...(keyring.trim() ? [`keyring=${keyring.trim()}`] : [])];
      await api.call(clusterOptionsSet, {
        'template-catalogue': catalogue.join(','),
        ...(props.digest ? { digest: props.digest } : {}),
      });
      await invalidate(clusterOptionsGet, templateCatalogList);
    } catch (failure) {
      setError(failure);
    }
    setBusy(false);
  };
  const ready = /^https?:\/\/[^\s,]+$/.test(url.trim());
  return (
    <Form
      onSubmit={(event) => {
        event.preventDefault();
        if (ready && !busy) void save();
      }}
    >
      {error ? <FormError error={error} /> : null}
      <div className="ry-form-grid">
        <TextField
          {...bind('url', 'catalogue-url')}
          label={t('templates.url')}
          help={t('templates.urlHelp')}
          placeholder="https://templates.example.com/aplinfo.dat.gz"
          mono
        />
        <TextField
          {...bind('keyring', 'catalogue-keyring')}
          label={t('templates.keyring')}
          help={t('templates.keyringHelp')}
          placeholder="/usr/share/keyrings/templates.gpg"
          mono
        />
      </div>
      <div>
        <Button type="submit" variant="secondary" isLoading={busy} isDisabled={busy || !ready}>
          {t('action.save')}
        </Button>
      </div>
    </Form>
  );
}
