import { lazy, Suspense } from 'react';
import { Loading } from '../feedback/loading.tsx';
import type { TerminalProps } from './terminal.tsx';

const Screen = lazy(() => import('./terminal.tsx').then((all) => ({ default: all.Terminal })));

/**
 * Loads the terminal on first render. So many pages use it that a static import would put it in the initial
 * bundle.
 */
export function Terminal(props: TerminalProps) {
  return (
    <Suspense fallback={<Loading />}>
      <Screen {...props} />
    </Suspense>
  );
}
