import { lazy, Suspense, useEffect, useRef, useState } from 'react';
import { Navigate, Outlet, useLocation, useNavigate } from 'react-router';
import { startLiveUpdates } from '../api/live.ts';
import { queryClient } from '../api/query.ts';
import { announceTaskEnds, announceWarnings, setOpeners } from '../api/run.ts';
import { didSessionExpire, useSession } from '../api/session.ts';
import { announceUndoable, useOpenUndo } from '../api/undo.ts';
import { Loading } from '../components/feedback/loading.tsx';
import { clearToasts, Toasts } from '../components/feedback/toasts.tsx';
import { useT } from '../i18n/index.ts';
import { QuorumBanner } from '../pages/datacenter/cluster/quorum-banner.tsx';
import {
  closeGuestDialogOnNavigation,
  useGuestDialogRequest,
} from '../pages/guest/actions/guest-dialog-state.ts';
import { setPreferences, usePreferences } from '../util/preferences.ts';
import { useNarrow } from '../util/use-narrow.ts';
import { ConnectionBanner } from './connection-banner.tsx';
import { LeaveGuard } from './leave-guard.tsx';
import { LoginPrompt } from './login-prompt.tsx';
import { AppMasthead } from './masthead.tsx';
import { SectionLinks } from './section-links.tsx';
import { TaskDrawer } from './task-drawer.tsx';
import { useTaskLink } from './task-link.ts';
import { ResourceTree } from './tree.tsx';

const Palette = lazy(() => import('./palette/palette.tsx'));
const UndoDialog = lazy(() => import('../pages/logs/undo-dialog.tsx'));
const TaskViewer = lazy(() => import('./task-viewer.tsx'));
const GuestDialogs = lazy(() => import('../pages/guest/actions/guest-dialogs.tsx'));

/** Width of the sidebar in CSS pixels while the tree is hidden. */
const iconColumnWidth = 40;

/**
 * The app shell for logged-in users. Other users are redirected to the login page and return here afterward.
 */
export function Frame() {
  const session = useSession();
  const location = useLocation();
  if (!session) {
    const next = `${location.pathname}${location.search}`;
    return (
      <Navigate
        to={next === '/' || !didSessionExpire() ? '/login' : `/login?next=${encodeURIComponent(next)}`}
        replace
      />
    );
  }
  return <Workspace key={session.username} />;
}

function Workspace() {
  const t = useT();
  const navigate = useNavigate();
  const { treeOpen, treeWidth } = usePreferences();
  const narrow = useNarrow();
  const [treeShown, setTreeShown] = useState(false);
  const [palette, setPalette] = useState(false);
  const task = useTaskLink();
  const main = useRef<HTMLElement>(null);
  // Clear the cache and the toasts so that the next user of this browser cannot see the previous user's data.
  useEffect(() => () => queryClient.clear(), []);
  useEffect(() => clearToasts, []);
  useEffect(startLiveUpdates, []);
  useEffect(announceTaskEnds, []);
  useEffect(announceWarnings, []);
  useEffect(announceUndoable, []);
  const undoIds = useOpenUndo();
  useEffect(
    () => setOpeners({ task: task.open, page: (path) => void navigate(path) }),
    [task.open, navigate],
  );
  const question = useGuestDialogRequest();
  const { pathname, key: visit } = useLocation();
  // biome-ignore lint/correctness/useExhaustiveDependencies: each navigation closes the sidebar of a phone
  useEffect(() => setTreeShown(false), [visit]);
  useEffect(() => closeGuestDialogOnNavigation(pathname), [pathname]);
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === 'k') {
        event.preventDefault();
        setPalette((open) => !open);
      }
    };
    window.addEventListener('keydown', onKeyDown);
    return () => window.removeEventListener('keydown', onKeyDown);
  }, []);

  const showTree = narrow ? treeShown : treeOpen;
  const toggleTree = () => (narrow ? setTreeShown(!treeShown) : setPreferences({ treeOpen: !treeOpen }));
  return (
    <div
      className="ry-frame"
      style={{ ['--ry-tree-width' as string]: `${narrow ? 0 : treeOpen ? treeWidth : iconColumnWidth}px` }}
    >
      <a className="ry-skip" href="#main" onClick={() => main.current?.focus()}>
        {t('nav.skip')}
      </a>
      <AppMasthead treeShown={showTree} onToggleTree={toggleTree} onSearch={() => setPalette(true)} />
      <QuorumBanner />
      {showTree || !narrow ? (
        <div className={narrow ? 'ry-sidebar ry-over' : 'ry-sidebar'}>
          <SectionLinks iconsOnly={!showTree} />
          {showTree ? (
            <section className="ry-tree" aria-label={t('tree.label')}>
              <ResourceTree />
              {narrow ? null : <Splitter width={treeWidth} />}
            </section>
          ) : null}
        </div>
      ) : null}
      <main id="main" ref={main} tabIndex={-1} className="ry-main">
        <ConnectionBanner />
        <Suspense fallback={<Loading />}>
          <Outlet />
        </Suspense>
      </main>
      <TaskDrawer />
      <PageAnnouncer />
      <Toasts />
      <LoginPrompt />
      <LeaveGuard />
      <Suspense fallback={null}>
        {palette ? <Palette onClose={() => setPalette(false)} onGo={(path) => navigate(path)} /> : null}
        {question ? <GuestDialogs question={question} /> : null}
        {undoIds ? <UndoDialog key={undoIds.join()} ids={undoIds} /> : null}
        {task.upid ? <TaskViewer upid={task.upid} onClose={task.close} /> : null}
      </Suspense>
    </div>
  );
}

/** Announces the page title to screen readers, because browsers do not announce client-side navigation. */
function PageAnnouncer() {
  const { pathname } = useLocation();
  const t = useT();
  const [title, setTitle] = useState('');
  // biome-ignore lint/correctness/useExhaustiveDependencies: the title changes with the path or the language
  useEffect(() => {
    setTitle('');
    // Give the page time to render and set its title.
    const timer = setTimeout(() => setTitle(document.title), 400);
    return () => clearTimeout(timer);
  }, [pathname, t]);
  return (
    <p className="ry-hidden" role="status">
      {title}
    </p>
  );
}

/** Handle for resizing the tree by dragging or with the arrow keys. */
function Splitter({ width }: { width: number }) {
  const t = useT();
  const set = (next: number) => setPreferences({ treeWidth: Math.min(520, Math.max(180, Math.round(next))) });
  return (
    <div
      className="ry-splitter"
      role="separator"
      aria-orientation="vertical"
      aria-label={t('tree.resize')}
      aria-valuenow={width}
      aria-valuemin={180}
      aria-valuemax={520}
      tabIndex={0}
      onKeyDown={(event) => {
        if (event.key === 'ArrowLeft') set(width - 16);
        if (event.key === 'ArrowRight') set(width + 16);
      }}
      onPointerDown={(event) => {
        event.currentTarget.setPointerCapture(event.pointerId);
        event.preventDefault();
      }}
      onPointerMove={(event) => {
        if (event.currentTarget.hasPointerCapture(event.pointerId)) set(event.clientX);
      }}
    />
  );
}
