import type { ReactNode } from 'react';
import { Dialog } from '../../../components/dialog.tsx';
import { ErrorNotice } from '../../../components/feedback/error-notice.tsx';
import type { Options } from './targets.ts';

/** Renders an edit form once its query has returned fresh data, so that the form never starts from the cache. */
export function WithStored(props: {
  title: string;
  answer: {
    readonly data: Options | undefined;
    readonly error: unknown;
    readonly isFetchedAfterMount: boolean;
  };
  onClose: () => void;
  children: (stored: Options) => ReactNode;
}) {
  const { data, error, isFetchedAfterMount } = props.answer;
  if (!isFetchedAfterMount) return null;
  if (data && !error) return props.children(data);
  return (
    <Dialog title={props.title} onClose={props.onClose}>
      <ErrorNotice error={error} />
    </Dialog>
  );
}
