/** The interactive installation, from the first screen to the reboot. */
import { messageOf } from '@ryokan/api/errors.ts';
import { asSentence, Text } from '@ryokan/api/text.ts';
import { InstallError } from '../install/machine.ts';
import { secretsOf } from '../plan/secrets.ts';
import type { Ending, LiveSystem } from '../run/live-system.ts';
import { Form } from './form/form.ts';
import type { Row, Translate } from './form/rows.ts';
import { failureRows, messageFrame, progressFrame, successRows } from './status.ts';
import type { Terminal } from './terminal/terminal.ts';
import { type Confirmed, Wizard } from './wizard.ts';

export interface ScreenOptions {
  /** The font of the Linux console has no Japanese characters. */
  readonly canShowJapanese: boolean;
}

/** The caller closes the terminal. */
export async function runScreens(
  system: LiveSystem,
  terminal: Terminal,
  options: ScreenOptions,
): Promise<Ending> {
  terminal.show(() => messageFrame('Detecting the hardware', terminal.size, (english) => english));
  const wizard = new Wizard(system, terminal, await system.probe(), options.canShowJapanese);
  const { t } = wizard;
  for (;;) {
    const confirmed = await wizard.ask();
    if (typeof confirmed === 'string') return confirmed;
    try {
      await installWithProgress(confirmed, system, terminal, t);
    } catch (error) {
      const english = String(asSentence(new Text('', messageOf(error))));
      const reason = error instanceof InstallError ? t(english, error.text.ja) : english;
      const title = t('The installation failed', 'インストールに失敗しました');
      const choice = await choose(terminal, t, title, failureRows(reason, t), {
        back: t('Back', '戻る'),
        reboot: t('Reboot', '再起動'),
        shell: t('Shell', 'シェル'),
      });
      if (choice === 'back') continue;
      return choice;
    }
    const title = t('Ryokan is installed', 'Ryokan をインストールしました');
    return choose(terminal, t, title, successRows(confirmed.plan, t), {
      shell: t('Shell', 'シェル'),
      'power-off': t('Power off', '電源オフ'),
      reboot: t('Reboot', '再起動'),
    });
  }
}

async function installWithProgress(
  { answer, plan, isAlertConfirmed }: Confirmed,
  system: LiveSystem,
  terminal: Terminal,
  t: Translate,
) {
  const state = { steps: [] as string[], fraction: 0, elapsedSeconds: 0 };
  const startedAt = performance.now();
  terminal.show(() => progressFrame(state, terminal.size, t));
  // In an emulated machine, each frame takes a noticeable share of the CPU from the installation.
  const clock = setInterval(() => {
    state.elapsedSeconds = Math.round((performance.now() - startedAt) / 1000);
    terminal.update();
  }, 5000);
  try {
    await system.install(plan, secretsOf(answer, isAlertConfirmed), ({ text, fraction }) => {
      const step = t(text.en, text.ja);
      if (state.steps.at(-1) !== step) state.steps.push(step);
      state.fraction = fraction;
      terminal.update();
    });
  } finally {
    clearInterval(clock);
  }
}

/** Shows a message with one button for each label, and returns the key of the chosen one. */
function choose<Id extends string>(
  terminal: Terminal,
  t: Translate,
  title: string,
  rows: readonly Row[],
  labels: Readonly<Record<Id, string>>,
): Promise<Id> {
  return new Promise((resolve) => {
    const buttons = (Object.keys(labels) as Id[]).map((id) => ({
      id,
      label: labels[id],
      isBack: id === 'back',
      press: () => resolve(id),
    }));
    const form = new Form(() => ({ title, rows, buttons }), t);
    terminal.show(
      () => form.draw(terminal.size),
      (key) => form.press(key),
    );
  });
}
