import { clusterResources } from '@ryokan/api/methods/cluster/cluster.ts';
import { QueryClientProvider } from '@tanstack/react-query';
import { lazy, Suspense } from 'react';
import { createBrowserRouter, Navigate, RouterProvider } from 'react-router';
import { receiveOpenIdResponse } from './api/openid-login.ts';
import { prefetchCall, queryClient } from './api/query.ts';
import { hasAreaPrivilege, session } from './api/session.ts';
import { Loading } from './components/feedback/loading.tsx';
import { PageCrash } from './components/feedback/page-crash.tsx';
import { Frame } from './frame/frame.tsx';
import LoginPage from './pages/login.tsx';

const DatacenterPage = lazy(() => import('./pages/datacenter/datacenter-page.tsx'));
const NodePage = lazy(() => import('./pages/node/node-page.tsx'));
const StoragePage = lazy(() => import('./pages/storage/storage-page.tsx'));
const GuestPage = lazy(() => import('./pages/guest/guest-page.tsx'));
const CreateVmPage = lazy(() => import('./forms/wizard/create-vm-page.tsx'));
const CreateContainerPage = lazy(() => import('./forms/wizard/create-container-page.tsx'));
const CreatePage = lazy(() => import('./pages/create/create-page.tsx'));
const RestorePage = lazy(() => import('./pages/create/restore-page.tsx'));
const LaunchPage = lazy(() => import('./pages/launch/launch-page.tsx'));
const ImportPage = lazy(() => import('./pages/import/import-page.tsx'));
const ApiDocsPage = lazy(() => import('./pages/api-docs/api-docs-page.tsx'));
const AccountPage = lazy(() => import('./pages/account/account-page.tsx'));
const ConsoleWindow = lazy(() => import('./pages/console-window.tsx'));
const ConfirmNetwork = lazy(() => import('./pages/confirm-network.tsx'));
const LoginLinkPage = lazy(() => import('./pages/login-link.tsx'));
const MyMachines = lazy(() => import('./pages/quotas/my-machines.tsx'));
const MemberHome = lazy(() => import('./pages/quotas/home.tsx'));
const NotFound = lazy(() => import('./pages/not-found.tsx'));

function Home() {
  return hasAreaPrivilege('nodes', 'Sys.Audit') ? (
    <Navigate to="/datacenter/summary" replace />
  ) : (
    <MemberHome />
  );
}

// Must run first, because the router reads the URL as soon as it is created.
receiveOpenIdResponse();
const router = createBrowserRouter([
  { path: '/login', element: <LoginPage />, errorElement: <PageCrash /> },
  {
    path: '/login-link',
    errorElement: <PageCrash />,
    element: (
      <Suspense fallback={<Loading />}>
        <LoginLinkPage />
      </Suspense>
    ),
  },
  {
    path: '/console/:kind/:id/:port?',
    errorElement: <PageCrash />,
    element: (
      <Suspense fallback={<Loading />}>
        <ConsoleWindow />
      </Suspense>
    ),
  },
  {
    path: '/confirm-network/:node',
    errorElement: <PageCrash />,
    element: (
      <Suspense fallback={<Loading />}>
        <ConfirmNetwork />
      </Suspense>
    ),
  },
  {
    path: '/',
    element: <Frame />,
    errorElement: <PageCrash />,
    children: [
      {
        errorElement: <PageCrash />,
        children: [
          { index: true, element: <Home /> },
          { path: 'my-machines', element: <MyMachines /> },
          { path: 'datacenter/:tab?', element: <DatacenterPage /> },
          { path: 'node/:node/:tab?', element: <NodePage /> },
          { path: 'storage/:node/:storage/:tab?', element: <StoragePage /> },
          { path: 'qemu/:vmid/:tab?', element: <GuestPage /> },
          { path: 'lxc/:vmid/:tab?', element: <GuestPage /> },
          { path: 'create', element: <CreatePage /> },
          { path: 'create/restore', element: <RestorePage /> },
          { path: 'create/launch', element: <LaunchPage /> },
          { path: 'create/qemu', element: <CreateVmPage /> },
          { path: 'create/lxc', element: <CreateContainerPage /> },
          { path: 'create/import', element: <ImportPage /> },
          { path: 'account/:tab?', element: <AccountPage /> },
          { path: 'api-docs/*', element: <ApiDocsPage /> },
          { path: '*', element: <NotFound /> },
        ],
      },
    ],
  },
]);

// Only for the frame, because it clears the cache when the user changes.
if (session() && router.state.matches[0]?.route.path === '/') prefetchCall(clusterResources, {});

export function App() {
  return (
    <QueryClientProvider client={queryClient}>
      <RouterProvider router={router} />
    </QueryClientProvider>
  );
}
