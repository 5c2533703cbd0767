/** Shows the login dialog while an API call waits for a recent login. */
import { lazy, Suspense, useEffect, useState } from 'react';
import { setLoginPrompt } from '../api/session.ts';

const LoginAgainDialog = lazy(() => import('../pages/account/login-again-dialog.tsx'));

export function LoginPrompt() {
  const [waiting, setWaiting] = useState<readonly ((isLoggedIn: boolean) => void)[]>([]);
  useEffect(() => {
    setLoginPrompt(() => new Promise((resolve) => setWaiting((others) => [...others, resolve])));
    return () => setLoginPrompt(undefined);
  }, []);
  const finish = (isLoggedIn: boolean) => {
    setWaiting([]);
    for (const resolve of waiting) resolve(isLoggedIn);
  };
  return (
    <Suspense fallback={null}>{waiting.length > 0 ? <LoginAgainDialog onDone={finish} /> : null}</Suspense>
  );
}
