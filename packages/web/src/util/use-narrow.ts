import { useSyncExternalStore } from 'react';

/** Keep in sync with the media queries in styles/. */
const query = '(max-width: 767px)';

/** Returns true if the viewport is phone-sized. */
export function useNarrow(): boolean {
  return useSyncExternalStore(
    (listener) => {
      const media = matchMedia(query);
      media.addEventListener('change', listener);
      return () => media.removeEventListener('change', listener);
    },
    () => matchMedia(query).matches,
  );
}
