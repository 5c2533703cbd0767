import type { ReactNode } from 'react';
import { useT } from '../../i18n/index.ts';
import { Alert } from './alert.tsx';
import { describeError, ErrorNotice } from './error-notice.tsx';
import { Loading } from './loading.tsx';

/** The subset of a query result that `Loaded` uses. */
export interface QueryState<T> {
  readonly data: T | undefined;
  readonly error: unknown;
  readonly refetch: () => unknown;
}

/**
 * Renders `children` once the query has data. Shows a placeholder while loading, or an error with a retry
 * button if the query fails. Earlier data stays after a failure, with a warning that it may be out of date.
 */
export function Loaded<T>(props: { answer: QueryState<T>; children: (data: T) => ReactNode }) {
  const { data, error, refetch } = props.answer;
  if (data !== undefined)
    return (
      <>
        {error ? <Outdated error={error} /> : null}
        {props.children(data)}
      </>
    );
  if (!error) return <Loading />;
  return (
    <div className="ry-summary">
      <ErrorNotice error={error} onRetry={() => void refetch()} />
    </div>
  );
}

function Outdated({ error }: { error: unknown }) {
  const t = useT();
  return (
    <Alert isInline variant="warning" title={t('error.outdated')}>
      {describeError(error, t).text}
    </Alert>
  );
}
