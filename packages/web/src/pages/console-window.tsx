import type { GuestState } from '@ryokan/api/guest-actions.ts';
import { guestAction } from '@ryokan/api/guest-actions.ts';
import { lazy, Suspense, useEffect } from 'react';
import { Navigate, useLocation, useParams } from 'react-router';
import { useGuest } from '../api/hooks.ts';
import { startLiveUpdates } from '../api/live.ts';
import { guestDisplayName, guestState, pathOf } from '../api/rows.ts';
import { hasAreaPrivilege, useSession } from '../api/session.ts';
import { Loading } from '../components/feedback/loading.tsx';
import { Toasts } from '../components/feedback/toasts.tsx';
import { RedirectIfDenied } from '../components/redirect-if-denied.tsx';
import { useT } from '../i18n/index.ts';
import NotFound from './not-found.tsx';

const VncScreen = lazy(() =>
  import('../components/console/vnc-screen.tsx').then((all) => ({ default: all.VncScreen })),
);
const GuestTerminal = lazy(() =>
  import('./guest/console/guest-terminal.tsx').then((all) => ({ default: all.GuestTerminal })),
);
const StoppedGuest = lazy(() =>
  import('./guest/console/stopped-guest.tsx').then((all) => ({ default: all.StoppedGuest })),
);

/** A console in a separate window, with only the toolbar and screen. */
export default function ConsoleWindow() {
  const session = useSession();
  const location = useLocation();
  if (!session) return <Navigate to={`/login?next=${encodeURIComponent(location.pathname)}`} replace />;
  return <ConsoleContent />;
}

function ConsoleContent() {
  const t = useT();
  const { id = '', port } = useParams();
  const { guest, loaded } = useGuest(Number(id));
  useEffect(startLiveUpdates, []);
  const title = guest ? guestDisplayName(guest) : id;
  useEffect(() => {
    document.title = `${title} · ${port ?? t('tab.console')} – Ryokan`;
  }, [title, port, t]);
  if (!guest) return loaded ? <NotFound what={t('guest.notFound', { vmid: id })} /> : <Loading />;
  if (!hasAreaPrivilege('vms', 'VM.Console')) return <RedirectIfDenied to={`${pathOf(guest)}/summary`} />;
  const state: GuestState = guestState(guest);
  const available = guestAction('console', state).allowed;
  const off = <StoppedGuest guest={guest} state={state} />;
  return (
    <main className="ry-console-window">
      <h1 className="ry-hidden">{title}</h1>
      <Suspense fallback={<Loading />}>
        {port || guest.type === 'lxc' ? (
          <GuestTerminal guest={guest} {...(port ? { port } : {})} available={available} off={off} />
        ) : (
          <VncScreen node={guest.node} vmid={guest.vmid} running={available} stopped={off} />
        )}
      </Suspense>
      <Toasts />
    </main>
  );
}
