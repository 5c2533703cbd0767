import { MutationObserver, onlineManager } from '@tanstack/react-query';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { queryClient } from './query.ts';

vi.mock('./session.ts', () => ({ api: {} }));

beforeEach(() => onlineManager.setOnline(false));
afterEach(() => {
  queryClient.clear();
  onlineManager.setOnline(true);
});

it('runs queries while the browser reports that it is offline', async () => {
  void queryClient.prefetchQuery({ queryKey: ['version'], queryFn: async () => '1.0' });
  await expect.poll(() => queryClient.getQueryData(['version'])).toBe('1.0');
});

it('runs mutations while the browser reports that it is offline', async () => {
  const mutation = new MutationObserver(queryClient, { mutationFn: async () => 'saved' });
  void mutation.mutate();
  await expect.poll(() => mutation.getCurrentResult().data).toBe('saved');
});
