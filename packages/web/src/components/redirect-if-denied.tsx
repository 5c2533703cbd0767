import { Navigate } from 'react-router';
import { useIsSummaryCurrent } from '../api/privileges.ts';
import { Loading } from './feedback/loading.tsx';

/**
 * Leaves a page that the session's privileges do not allow, after checking that they are current. The page must call
 * `useSession`, so that it replaces this element if a new privilege allows it after all.
 */
export function RedirectIfDenied({ to }: { to: string }) {
  return useIsSummaryCurrent() ? <Navigate to={to} replace /> : <Loading />;
}
