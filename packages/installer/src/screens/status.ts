/** The screens without questions: waiting, progress, success and failure. */
import type { Plan } from '../plan/plan.ts';
import { logFile } from '../run/live-system.ts';
import { gap, note, type Row, type Translate } from './form/rows.ts';
import { bodySize, drawWindow } from './form/window.ts';
import { type Line, span } from './terminal/line.ts';
import type { Frame, Size } from './terminal/terminal.ts';

export const messageFrame = (message: string, size: Size, t: Translate): Frame =>
  drawWindow(
    { title: t('Please wait', 'お待ちください'), body: [[span(`${message}...`)]], keys: '' },
    size,
    t,
  );

export interface InstallationState {
  /** The steps so far. The last one is running. */
  readonly steps: readonly string[];
  readonly fraction: number;
  readonly elapsedSeconds: number;
}

export function progressFrame(
  { steps, fraction, elapsedSeconds }: InstallationState,
  size: Size,
  t: Translate,
): Frame {
  const { columns, rows } = bodySize(size);
  const width = columns - 7;
  const filled = Math.round(width * fraction);
  const percent = `${Math.floor(fraction * 100)}%`.padStart(4);
  const time = `${Math.floor(elapsedSeconds / 60)}:${String(elapsedSeconds % 60).padStart(2, '0')}`;
  const stepLine = (text: string, index: number): Line =>
    index === steps.length - 1 ? [span(`  >>  ${text}`, 'strong')] : [span('  OK  ', 'good'), span(text)];
  const bar = [
    span('['),
    span('#'.repeat(filled), 'good'),
    span(`${' '.repeat(width - filled)}] ${percent}`),
  ];
  return drawWindow(
    {
      title: t('Installing Ryokan', 'Ryokan をインストールしています'),
      body: [bar, [], ...steps.map(stepLine).slice(2 - rows)],
      hint: t(`Elapsed time: ${time}`, `経過時間: ${time}`),
      keys: t(
        'Do not turn off the machine or remove the installation medium.',
        '電源を切ったり、インストールメディアを抜いたりしないでください。',
      ),
    },
    size,
    t,
  );
}

export const successRows = ({ network }: Plan, t: Translate): Row[] => [
  note(
    t(
      'Choose Reboot, and remove the installation medium when the machine restarts.',
      '再起動を選択し、マシンが再起動したらインストールメディアを抜いてください。',
    ),
  ),
  gap,
  note(
    t(
      'Then open this address in a browser, and log in as root:',
      'その後、ブラウザで次のアドレスを開き、root でログインします。',
    ),
  ),
  gap,
  { ...note(network.url, 'good'), indent: 4 },
  gap,
  note(
    t(
      'The browser will warn about the certificate. Compare its fingerprint with the one that the node shows on this console after the reboot.',
      'ブラウザに証明書の警告が表示されます。再起動後にこのコンソールに表示されるフィンガープリントと一致することを確認してください。',
    ),
  ),
  gap,
  note(
    t(
      'After the login, follow First steps to store the node recovery key. A lost node cannot be rebuilt without it.',
      'ログイン後、「初期設定」に従ってノードのリカバリキーを保管してください。失ったノードの再構築に必要です。',
    ),
    'warning',
  ),
];

export const failureRows = (reason: string, t: Translate): Row[] => [
  note(reason, 'error'),
  gap,
  note(
    t(
      `The selected disks may already be erased. The log is ${logFile}. It is lost at the reboot, so open the shell to read or copy it.`,
      `選択したディスクはすでに消去されている可能性があります。ログは ${logFile} にあります。再起動すると失われるため、シェルで確認またはコピーしてください。`,
    ),
  ),
];
