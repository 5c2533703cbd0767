import { createRequire } from 'node:module';
import { QueryClient, QueryClientProvider } from '@tanstack/react-query';
import { createElement, type ReactElement } from 'react';
import { renderToString } from 'react-dom/server';
import { afterEach, expect, it, vi } from 'vitest';

// PatternFly requires its style sheets, which Node.js cannot load.
const { extensions } = createRequire(import.meta.url);
extensions['.css'] = () => {};
const hooks = await import('../api/hooks.ts');
const dialogs = await import('../components/dialog.tsx');
const i18n = await import('../i18n/index.ts');
const rootButton = await import('../components/root-button.tsx');
const { FormDialog } = await import('./form-dialog.tsx');
delete extensions['.css'];

afterEach(() => vi.restoreAllMocks());

type Buttons = ReactElement<{ children: ReactElement<{ onClick: () => void }>[] }>;

it.each([false, true])('calls onClose once (closed by the user during the call: %s)', async (isClosed) => {
  vi.spyOn(hooks, 'useTasks').mockReturnValue([]);
  vi.spyOn(i18n, 'useT').mockReturnValue((key: string, ..._values: readonly unknown[]) => key);
  vi.spyOn(rootButton, 'useIsRoot').mockReturnValue(true);
  const dialog = vi.spyOn(dialogs, 'Dialog').mockReturnValue(createElement('div'));
  const onClose = vi.fn();
  const onSubmit = vi.fn(async () => {});
  const props = { title: '', submit: 'Save', ready: true, onSubmit, onClose, children: null };
  renderToString(
    createElement(QueryClientProvider, { client: new QueryClient() }, createElement(FormDialog, props)),
  );
  const shown = dialog.mock.lastCall?.[0];
  (shown?.buttons as Buttons | undefined)?.props.children[0]?.props.onClick();
  if (isClosed) shown?.onClose?.();
  await onSubmit.mock.results[0]?.value;
  expect(onSubmit).toHaveBeenCalledOnce();
  expect(onClose).toHaveBeenCalledOnce();
});
