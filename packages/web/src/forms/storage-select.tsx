import type { ComponentProps } from 'react';
import type { NodeStorage } from '../api/volumes.ts';
import { useT } from '../i18n/index.ts';
import { useFormat } from '../util/use-format.ts';
import { SelectField } from './fields.tsx';

type Props = Omit<ComponentProps<typeof SelectField<string>>, 'choices'> & {
  readonly storages: readonly NodeStorage[];
  /** Bytes that will be written. The field warns if they do not fit. */
  readonly size?: number | undefined;
  /** The storage that the empty choice writes to, if it is known. */
  readonly fallback?: NodeStorage | undefined;
};

/** Selects a storage, and shows the free space of each. */
export function StorageSelect({ storages, size = 0, fallback, ...field }: Props) {
  const t = useT();
  const format = useFormat();
  const free = (storages.find(({ storage }) => storage === field.value) ?? fallback)?.avail ?? size;
  const lowSpace =
    size > free ? t('check.lowSpace', { free: format.bytes(free), size: format.bytes(size) }) : undefined;
  const choices = storages.map(({ storage, avail = 0 }) => ({
    value: storage,
    label: t('wizard.storageFree', { storage, free: format.bytes(avail) }),
  }));
  return <SelectField {...field} warning={field.warning ?? lowSpace} choices={choices} />;
}
