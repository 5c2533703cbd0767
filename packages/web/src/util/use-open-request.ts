import { useEffect } from 'react';
import { useSearchParams } from 'react-router';

/** Calls `open` when the URL asks for one of the dialogs with `?open=NAME`, and removes that parameter. */
export function useOpenRequest<N extends string>(names: readonly N[], open: (name: N) => void): void {
  const [search, setSearch] = useSearchParams();
  const name = names.find((known) => known === search.get('open'));
  // biome-ignore lint/correctness/useExhaustiveDependencies: Each request opens the dialog once.
  useEffect(() => {
    if (name === undefined) return;
    open(name);
    setSearch(
      [...search].filter(([key]) => key !== 'open'),
      { replace: true },
    );
  }, [name]);
}
