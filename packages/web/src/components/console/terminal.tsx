import '@xterm/xterm/css/xterm.css';
import { Button } from '@patternfly/react-core';
import { ApiError } from '@ryokan/api/client.ts';
import { FitAddon } from '@xterm/addon-fit';
import { Terminal as XTerm } from '@xterm/xterm';
import { type ReactNode, useEffect, useRef } from 'react';
import { useT } from '../../i18n/index.ts';
import { describeError } from '../feedback/error-notice.tsx';
import { ConsoleFrame } from './console-frame.tsx';
import * as protocol from './terminal-protocol.ts';
import { openTerminal } from './terminal-styles.ts';
import { terminalData } from './touch-input.ts';
import { TouchKeyboard } from './touch-keyboard.tsx';
import { connectSoon, useReconnect } from './use-reconnect.ts';

export interface TerminalAccess {
  readonly user: string;
  readonly ticket: string;
  /** WebSocket URL. */
  readonly url: string;
}

export interface TerminalProps {
  /** Requests a new ticket. Called for each connection. */
  readonly open: () => Promise<TerminalAccess>;
  /** Identifies the console. Changing it triggers a new connection. */
  readonly id: string;
  readonly available: boolean;
  /** Placeholder shown while the console is unavailable. */
  readonly off?: ReactNode;
  readonly actions?: ReactNode;
  readonly label: string;
  /**
   * If true, the terminal does not reconnect when the remote side closes, such as after the user exits a
   * shell. It offers a new session instead.
   */
  readonly once?: boolean;
}

/** A terminal connected to a serial port or a shell. */
export function Terminal({ open, id, available, off, actions, label, once }: TerminalProps) {
  const t = useT();
  const attempt = useReconnect();
  const box = useRef<HTMLDivElement>(null);
  const terminal = useRef<XTerm>(null);
  const { openSocket, connected, disconnected, lost, failed } = attempt;

  // Create the terminal only once, so that its contents survive reconnects.
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    const term = new XTerm({
      fontFamily: '"Red Hat Mono", ui-monospace, "Noto Sans Mono CJK JP", Consolas, monospace',
      fontSize: 14,
      scrollback: 5_000,
      cursorBlink: !matchMedia('(prefers-reduced-motion: reduce)').matches,
      theme: { background: '#12151a' },
    });
    const fit = new FitAddon();
    term.loadAddon(fit);
    openTerminal(term, element);
    fit.fit();
    const observer = new ResizeObserver(() => element.clientWidth > 0 && fit.fit());
    observer.observe(element);
    terminal.current = term;
    return () => {
      observer.disconnect();
      terminal.current = null;
      term.dispose();
    };
  }, []);

  // xterm.js labels its input in English, and only when the terminal opens.
  useEffect(() => {
    terminal.current?.textarea?.setAttribute('aria-label', t('console.input'));
  }, [t]);

  // biome-ignore lint/correctness/useExhaustiveDependencies: a change of the attempt number or ID must trigger a new connection
  useEffect(() => {
    const term = terminal.current;
    if (!available || !term) return;
    let closed = false;
    let stop = () => {};
    const start = async () => {
      const access = await open();
      if (closed) return;
      stop = connect(term, openSocket(access.url), access, {
        onOpen: () => {
          connected();
          term.focus();
        },
        onClose: (accepted) => {
          if (closed) return;
          if (once && accepted) failed(t('console.ended'));
          else disconnected();
        },
      });
    };
    const onError = (error: unknown) => {
      if (closed) return;
      if (error instanceof ApiError && error.code === 'forbidden') failed(describeError(error, t).text);
      else lost(describeError(error, t).text);
    };
    const cancel = connectSoon(() => void start().catch(onError));
    return () => {
      closed = true;
      cancel();
      stop();
    };
  }, [id, available, attempt.number]);

  const copy = () => {
    const text = terminal.current?.getSelection();
    if (text) void navigator.clipboard?.writeText(text);
  };
  const paste = async () => {
    const text = await navigator.clipboard?.readText().catch(() => '');
    if (text) terminal.current?.paste(text);
    terminal.current?.focus();
  };
  return (
    <ConsoleFrame
      status={available ? attempt.status : 'off'}
      message={attempt.message}
      onRetry={attempt.retry}
      off={off}
      toolbar={
        <>
          <Button variant="secondary" size="sm" onClick={copy}>
            {t('console.copySelection')}
          </Button>
          <Button variant="secondary" size="sm" onClick={() => void paste()}>
            {t('console.pasteTerminal')}
          </Button>
          {actions}
          <TouchKeyboard
            isDisabled={!available || attempt.status !== 'connected'}
            onInput={(input, held) => {
              const term = terminal.current;
              term?.input(terminalData(input, held, term.modes.applicationCursorKeysMode));
            }}
          />
        </>
      }
    >
      <div ref={box} className="ry-terminal" role="group" aria-label={label} />
    </ConsoleFrame>
  );
}

/**
 * Connects the terminal to the WebSocket using the terminal protocol. Returns a function that disconnects.
 */
function connect(
  term: XTerm,
  socket: WebSocket,
  access: TerminalAccess,
  on: { onOpen: () => void; onClose: (accepted: boolean) => void },
): () => void {
  socket.binaryType = 'arraybuffer';
  let accepted = false;
  const send = (text: string) => socket.readyState === WebSocket.OPEN && socket.send(text);
  const timer = setInterval(() => send(protocol.keepAlive), protocol.keepAliveMs);
  const listeners = [
    term.onData((data) => accepted && send(protocol.input(data))),
    term.onBinary((data) => accepted && send(protocol.input(data))),
    term.onResize(({ cols, rows }) => accepted && send(protocol.size(cols, rows))),
  ];
  // xterm's own decoder drops a character such as U+3002 if a chunk ends after its byte 0x80.
  const decoder = new TextDecoder();
  socket.onopen = () => send(protocol.hello(access.user, access.ticket));
  socket.onmessage = ({ data }: MessageEvent<ArrayBuffer | string>) => {
    let bytes = typeof data === 'string' ? new TextEncoder().encode(data) : new Uint8Array(data);
    if (!accepted) {
      const greeting = protocol.readGreeting(bytes);
      if (!greeting.accepted) return socket.close();
      accepted = true;
      bytes = new Uint8Array(greeting.rest);
      on.onOpen();
      send(protocol.size(term.cols, term.rows));
    }
    if (bytes.length > 0) term.write(decoder.decode(bytes, { stream: true }));
  };
  const stop = () => {
    clearInterval(timer);
    for (const listener of listeners) listener.dispose();
  };
  socket.onclose = () => {
    stop();
    on.onClose(accepted);
  };
  return () => {
    stop();
    socket.onclose = null;
    socket.close();
  };
}
