import RFB from '@novnc/novnc';
import { Button, DropdownItem, DropdownList, ToggleGroup, ToggleGroupItem } from '@patternfly/react-core';
import { ApiError } from '@ryokan/api/client.ts';
import { qemuVncproxy, qemuVncwebsocket } from '@ryokan/api/methods/qemu/qemu.ts';
import { type ReactNode, useEffect, useRef, useState } from 'react';
import { api } from '../../api/session.ts';
import { useT } from '../../i18n/index.ts';
import { DropdownMenu } from '../dropdown-menu.tsx';
import { describeError } from '../feedback/error-notice.tsx';
import { toast } from '../feedback/toasts.tsx';
import { ConsoleFrame } from './console-frame.tsx';
import { type Chord, chordsOf, untypable } from './keyboard-layout.ts';
import { combinations, type Key, namedKeys } from './keys.ts';
import { PasteDialog } from './paste-dialog.tsx';
import type { Modifier, TouchInput } from './touch-input.ts';
import { TouchKeyboard } from './touch-keyboard.tsx';
import { useGuestKeyboard } from './use-guest-keyboard.ts';
import { connectSoon, useReconnect } from './use-reconnect.ts';
import { consoleUrl } from './websocket-url.ts';

export interface VncScreenProps {
  readonly node: string;
  readonly vmid: number;
  /** Whether the guest is running. A stopped guest has no screen to connect to. */
  readonly running: boolean;
  /** Additional toolbar buttons. */
  readonly actions?: ReactNode;
  /** Placeholder shown while the guest is not running. */
  readonly stopped: ReactNode;
}

/**
 * The guest's VNC screen with a toolbar. Reconnects automatically after a lost connection or a guest restart.
 */
export function VncScreen({ node, vmid, running, actions, stopped }: VncScreenProps) {
  const t = useT();
  const attempt = useReconnect();
  const target = useRef<HTMLDivElement>(null);
  const rfb = useRef<RFB>(null);
  const [fit, setFit] = useState(true);
  const fitNow = useRef(fit);
  const [pasting, setPasting] = useState(false);
  const [qemuLayout, setQemuLayout] = useState<string>();
  const guestKeyboard = useGuestKeyboard(vmid, qemuLayout);
  const { keyboard, layout } = guestKeyboard;
  const typing = useRef(Promise.resolve());
  const { openSocket, connected, disconnected, lost, failed } = attempt;

  // biome-ignore lint/correctness/useExhaustiveDependencies: a change of the attempt number must trigger a new connection
  useEffect(() => {
    const element = target.current;
    if (!running || !element) return;
    let closed = false;
    let screen: RFB | undefined;
    const open = async () => {
      const access = await api.call(qemuVncproxy, { node, vmid, websocket: true, 'generate-password': true });
      if (closed) return;
      setQemuLayout(access.keyboard);
      const socket = openSocket(consoleUrl(qemuVncwebsocket.path, { node, vmid }, access));
      screen = new RFB(element, socket, {
        shared: true,
        credentials: { password: access.password ?? access.ticket },
      });
      rfb.current = screen;
      screen.background = 'var(--ry-terminal)';
      screen.scaleViewport = fitNow.current;
      screen.clipViewport = false;
      screen.focusOnClick = true;
      screen.showDotCursor = true;
      screen.addEventListener('connect', () => {
        connected();
        screen?.focus({ preventScroll: true });
      });
      screen.addEventListener('securityfailure', ({ detail }) =>
        failed(detail.reason ?? t('console.refused')),
      );
      screen.addEventListener('disconnect', () => {
        screen = undefined;
        if (!closed) disconnected();
      });
      screen.addEventListener('clipboard', ({ detail }) => {
        // The browser may deny clipboard access without a recent user gesture. The text is then dropped.
        void navigator.clipboard?.writeText(detail.text).catch(() => undefined);
      });
    };
    const onError = (error: unknown) => {
      if (closed) return;
      if (error instanceof ApiError && error.code === 'forbidden') failed(describeError(error, t).text);
      else lost(describeError(error, t).text);
    };
    const cancel = connectSoon(() => void open().catch(onError));
    return () => {
      closed = true;
      cancel();
      rfb.current = null;
      screen?.disconnect();
    };
  }, [node, vmid, running, attempt.number]);

  const setScale = (next: boolean) => {
    setFit(next);
    fitNow.current = next;
    if (rfb.current) rfb.current.scaleViewport = next;
  };
  const type = (chords: readonly Chord[]) => {
    // The rest of a text must not reach the next connection, where the guest may show something else.
    const screen = rfb.current;
    typing.current = typing.current.then(async () => {
      for (const chord of chords) if (screen && screen === rfb.current) await pressChord(screen, chord);
    });
    return typing.current;
  };
  const typeAndFocus = (chords: readonly Chord[]) => void type(chords).then(() => rfb.current?.focus());
  const onTouchInput = (input: TouchInput, held: readonly Modifier[]) => {
    const characters = 'text' in input ? untypable(input.text, keyboard) : '';
    if (characters) toast({ variant: 'warning', title: t('console.untypable', { layout, characters }) });
    const chords: Chord[] = 'text' in input ? chordsOf(input.text, keyboard) : [[namedKeys[input.key]]];
    void type(chords.map((chord) => [...held.map((name) => namedKeys[name]), ...chord]));
  };
  const on = running && attempt.status === 'connected';
  return (
    <ConsoleFrame
      status={running ? attempt.status : 'off'}
      message={attempt.message}
      onRetry={attempt.retry}
      scroll={!fit}
      off={stopped}
      toolbar={
        <>
          <Button
            variant="secondary"
            size="sm"
            isDisabled={!on}
            onClick={() => rfb.current?.sendCtrlAltDel()}
          >
            Ctrl+Alt+Del
          </Button>
          <KeyMenu isDisabled={!on} onChoose={(keys) => typeAndFocus([keys])} />
          <Button variant="secondary" size="sm" isDisabled={!on} onClick={() => setPasting(true)}>
            {t('console.paste')}
          </Button>
          <ToggleGroup aria-label={t('console.scale')} isCompact>
            <ToggleGroupItem text={t('console.fit')} isSelected={fit} onChange={() => setScale(true)} />
            <ToggleGroupItem text="1:1" isSelected={!fit} onChange={() => setScale(false)} />
          </ToggleGroup>
          {actions}
          <TouchKeyboard isDisabled={!on} onInput={onTouchInput} />
        </>
      }
    >
      <div ref={target} className="ry-screen" data-testid="vnc-screen" />
      {pasting ? (
        <PasteDialog
          {...guestKeyboard}
          onClose={() => setPasting(false)}
          onClipboard={(text) => rfb.current?.clipboardPasteFrom(text)}
          onType={(text) => typeAndFocus(chordsOf(text, keyboard))}
        />
      ) : null}
    </ConsoleFrame>
  );
}

/** Presses the keys and then waits, because firmware and installers drop keys that arrive too quickly. */
async function pressChord(screen: RFB, chord: Chord): Promise<void> {
  for (const key of chord) screen.sendKey(key.keysym, key.code, true);
  for (const key of [...chord].reverse()) screen.sendKey(key.releaseKeysym ?? key.keysym, key.code, false);
  // QEMU passes on one key event per 10 ms, and drops events when its queue is full.
  await new Promise((resolve) => setTimeout(resolve, 2 * chord.length * 11));
}

function KeyMenu({
  isDisabled,
  onChoose,
}: {
  isDisabled: boolean;
  onChoose: (keys: readonly Key[]) => void;
}) {
  const t = useT();
  return (
    <DropdownMenu toggle={{ size: 'sm', isDisabled, children: t('console.keys') }}>
      {(close) => (
        <DropdownList>
          {combinations.map((combination) => (
            <DropdownItem
              key={combination.name}
              onClick={() => {
                close();
                onChoose(combination.keys);
              }}
            >
              {combination.name}
            </DropdownItem>
          ))}
        </DropdownList>
      )}
    </DropdownMenu>
  );
}
