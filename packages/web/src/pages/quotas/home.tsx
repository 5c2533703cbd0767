import { quotaList } from '@ryokan/api/methods/access/quotas.ts';
import { Navigate } from 'react-router';
import { useCall } from '../../api/query.ts';
import { session } from '../../api/session.ts';
import { Loading } from '../../components/feedback/loading.tsx';

/** Sends a user who has been given a pool to their guests, and anyone else to the datacenter. */
export default function MemberHome() {
  const { data, error } = useCall(quotaList, {});
  if (!data && !error) return <Loading />;
  const isMember = data?.some(({ owner }) => owner === session()?.username);
  return <Navigate to={isMember ? '/my-machines' : '/datacenter/summary'} replace />;
}
