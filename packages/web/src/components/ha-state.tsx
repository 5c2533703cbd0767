import { type PlainKey, useT } from '../i18n/index.ts';
import { Badge, type Tone } from './badge.tsx';

/** Labels and badge colors for the HA states of guests and nodes, keyed by their API names. */
const states: Readonly<Record<string, readonly [PlainKey, Tone]>> = {
  queued: ['haState.queued', 'info'],
  request_start: ['haState.starting', 'info'],
  request_start_balance: ['haState.starting', 'info'],
  starting: ['haState.starting', 'info'],
  started: ['haState.started', 'good'],
  request_stop: ['haState.stopping', 'info'],
  stopping: ['haState.stopping', 'info'],
  stopped: ['state.stopped', 'quiet'],
  disabled: ['haState.disabled', 'quiet'],
  ignored: ['haState.ignored', 'quiet'],
  migrate: ['haState.migrating', 'info'],
  relocate: ['haState.relocating', 'info'],
  fence: ['haState.fencing', 'bad'],
  recovery: ['haState.recovering', 'warn'],
  freeze: ['haState.frozen', 'warn'],
  error: ['state.error', 'bad'],
  online: ['state.online', 'good'],
  maintenance: ['haState.maintenance', 'info'],
  unknown: ['state.unknown', 'warn'],
  gone: ['state.offline', 'quiet'],
};

/** Returns a function that translates an HA state. Unknown states are returned unchanged. */
export function useHaStateText(): (state: string) => string {
  const t = useT();
  return (state) => {
    const known = states[state];
    return known ? t(known[0]) : state;
  };
}

export function HaState({ state }: { state: string }) {
  const textOf = useHaStateText();
  return <Badge tone={states[state]?.[1] ?? 'info'}>{textOf(state)}</Badge>;
}
