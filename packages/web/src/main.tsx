import './styles/base.ts';
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { keepSessionAlive } from './api/session.ts';
import { App } from './app.tsx';
import { loadTexts, switchLanguage } from './i18n/index.ts';
import { allParts } from './i18n/parts.ts';
import { ignoreCompositionKeys } from './util/composition-keys.ts';
import { preferences, watchOtherTabs, watchSystemTheme } from './util/preferences.ts';
import { reloadAfterUpgrade } from './util/reload-after-upgrade.ts';

// Vite reports a script or stylesheet that failed to load with this event.
window.addEventListener('vite:preloadError', () => void reloadAfterUpgrade());
ignoreCompositionKeys();
watchSystemTheme();
watchOtherTabs(switchLanguage);
keepSessionAlive();
await switchLanguage(preferences().language);
// The build replaces this list with the parts that the frame uses.
await loadTexts(allParts);
const root = document.getElementById('root');
if (!root) throw new Error('index.html has no #root');
createRoot(root).render(
  <StrictMode>
    <App />
  </StrictMode>,
);
