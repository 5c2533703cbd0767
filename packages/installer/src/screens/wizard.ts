/** Leads through the screens, and ends with a plan that the user has confirmed. */
import { messageOf } from '@ryokan/api/errors.ts';
import { alertAnswersOf } from '../answer/alerts.ts';
import type { Answer } from '../answer/answer.ts';
import type { Inventory } from '../inventory/inventory.ts';
import { makePlan } from '../plan/make-plan.ts';
import type { Plan } from '../plan/plan.ts';
import { type Problem, problemsOf } from '../problem.ts';
import type { Ending, LiveSystem } from '../run/live-system.ts';
import { isUsableLease } from '../run/network.ts';
import { answerOf, type Draft, newDraft, proposeNetwork } from './draft.ts';
import { type Button, type FieldError, Form, type Page } from './form/form.ts';
import type { Translate } from './form/rows.ts';
import { messageFrame } from './status.ts';
import { account } from './steps/account.ts';
import { alerts, alertTest } from './steps/alerts.ts';
import { disks, zfsPool } from './steps/disks.ts';
import { location } from './steps/location.ts';
import { network } from './steps/network.ts';
import type { Context, Step } from './steps/step.ts';
import { confirmation, summary } from './steps/summary.ts';
import { license, welcome } from './steps/welcome.ts';
import type { Terminal } from './terminal/terminal.ts';

const allSteps = [
  welcome,
  license,
  disks,
  zfsPool,
  location,
  account,
  network,
  alerts,
  alertTest,
  summary,
  confirmation,
];

export interface Confirmed {
  readonly answer: Answer;
  readonly plan: Plan;
  readonly isAlertConfirmed: boolean;
}

/** Finds the screen and row of a problem by the longest key that matches. */
function locate({ field }: Problem): { step: Step; row: string } | undefined {
  return allSteps
    .flatMap((step) => Object.entries(step.keys ?? {}).map(([key, row]) => ({ step, key, row })))
    .filter(({ key }) => field === key || field.startsWith(`${key}.`))
    .sort((a, b) => b.key.length - a.key.length)[0];
}

export class Wizard {
  private readonly draft: Draft;
  private step: Step = welcome;
  private plan: Plan | undefined;
  private isWaitingForDhcp = true;
  private hasKeyboardFailed = false;
  /** The network settings that the live system has been given, as JSON. */
  private activeNetwork = '';
  private outcome: { resolve(value: Confirmed | Ending): void; reject(error: unknown): void } | undefined;

  constructor(
    private readonly system: LiveSystem,
    private readonly terminal: Terminal,
    private inventory: Inventory,
    private readonly canShowJapanese: boolean,
  ) {
    this.draft = newDraft(inventory);
    void this.waitForLease();
  }

  readonly t: Translate = (english, japanese) => (this.draft.language === 'ja' ? japanese : english);

  /** A second call keeps what the user has entered, except for the disks, which may have changed. */
  ask(): Promise<Confirmed | Ending> {
    const isRepeated = this.outcome !== undefined;
    return new Promise((resolve, reject) => {
      this.outcome = { resolve, reject };
      if (isRepeated) this.rescan();
      else this.open(welcome);
    });
  }

  private get context(): Context {
    const { draft, inventory, t, canShowJapanese, isWaitingForDhcp, hasKeyboardFailed, plan } = this;
    return { draft, inventory, t, canShowJapanese, isWaitingForDhcp, hasKeyboardFailed, plan };
  }

  private get steps(): Step[] {
    return allSteps.filter((step) => !step.isSkipped?.(this.draft));
  }

  private open(step: Step, errors: readonly FieldError[] = []): void {
    this.step = step;
    this.draft.confirmation = '';
    // The user may have connected the network in the meantime.
    if (step === network) void this.refreshNetwork();
    const form: Form = new Form(() => this.page(form), this.t);
    if (errors.length > 0) form.showErrors(errors);
    this.terminal.show(
      () => form.draw(this.terminal.size),
      (key) => form.press(key),
    );
  }

  private page(form: Form): Page {
    const { step, steps, t } = this;
    const index = steps.indexOf(step);
    const previous = steps[index - 1];
    const others: Button[] = previous
      ? [{ id: 'back', label: t('Back', '戻る'), isBack: true, press: () => this.open(previous) }]
      : [
          { id: 'reboot', label: t('Reboot', '再起動'), press: () => this.outcome?.resolve('reboot') },
          { id: 'shell', label: t('Shell', 'シェル'), press: () => this.outcome?.resolve('shell') },
        ];
    if (step === disks)
      others.push({ id: 'rescan', label: t('Rescan', '再スキャン'), press: () => this.rescan() });
    return {
      title: step.title(t),
      step: t(`Step ${index + 1} of ${steps.length}`, `ステップ ${index + 1} / ${steps.length}`),
      rows: step.rows(this.context),
      buttons: [
        ...others,
        { id: 'next', label: step.action?.(t) ?? t('Next', '次へ'), press: () => this.next(form) },
      ],
    };
  }

  private next(form: Form): void {
    const { step, steps, draft } = this;
    const later = steps.slice(steps.indexOf(step) + 1);
    const errors = this.errorsOf(step, later);
    const [following] = later;
    if (errors.length > 0) form.showErrors(errors);
    else if (following === summary) this.openSummary();
    else if (following === alertTest) this.sendTestAlert();
    else if (step === location) this.activateKeyboard();
    else if (following) this.open(following);
    else if (this.plan)
      this.outcome?.resolve({
        answer: answerOf(draft) as Answer,
        plan: this.plan,
        isAlertConfirmed: draft.alertArrived === 'yes',
      });
  }

  private makePlan(draft: Draft) {
    return makePlan(answerOf(draft) as Answer, this.inventory, { interactive: true });
  }

  /** A row shows the screen's own error rather than one that is worded for an answer file. */
  private errorsOf(step: Step, later: readonly Step[]): FieldError[] {
    const own = step.check?.(this.context) ?? [];
    if (!step.keys) return own;
    const draft: Draft = Object.assign({ ...this.draft }, ...later.map(({ placeholders }) => placeholders));
    const planned = this.errorsAt(step, problemsOf(this.makePlan(draft)));
    return [...own, ...planned.filter(({ row }) => !own.some((error) => error.row === row))];
  }

  /** A problem that belongs to no screen is shown on the last one that affects the plan. */
  private errorsAt(step: Step, problems: readonly Problem[]): FieldError[] {
    return problems.flatMap((problem) => {
      const place = locate(problem) ?? { step: network, row: '' };
      return place.step === step ? [{ row: place.row, text: problem.text[this.draft.language] }] : [];
    });
  }

  private openSummary(): void {
    const result = this.makePlan(this.draft);
    this.plan = result.ok ? result.value : undefined;
    const problems = problemsOf(result);
    const wrong = allSteps.find((step) => this.errorsAt(step, problems).length > 0);
    this.open(wrong ?? summary, wrong && this.errorsAt(wrong, problems));
  }

  /** Keys are ignored until `work` has opened a screen. */
  private wait(message: string, work: () => Promise<void>): void {
    this.terminal.show(() => messageFrame(message, this.terminal.size, this.t));
    work().catch((error: unknown) => this.outcome?.reject(error));
  }

  /** The password must be typed with the layout that the node will have. */
  private activateKeyboard(): void {
    this.wait(this.t('Activating the keyboard layout', 'キーボード配列を適用しています'), async () => {
      try {
        await this.system.setKeyboard(this.draft.keyboard);
        this.hasKeyboardFailed = false;
      } catch (error) {
        this.hasKeyboardFailed = true;
        this.system.log(`Failed to activate the keyboard layout: ${messageOf(error)}`);
      }
      this.open(account);
    });
  }

  private sendTestAlert(): void {
    const { draft, system, t } = this;
    const result = this.makePlan(draft);
    const answers = alertAnswersOf(answerOf(draft) as Answer);
    if (!result.ok || !answers) {
      this.openSummary();
      return;
    }
    draft.alertArrived = 'later';
    this.wait(t('Sending the test message', 'テストメッセージを送信しています'), async () => {
      try {
        await this.connect(result.value);
        await system.sendTestAlert(answers, result.value.system.hostname);
        this.open(alertTest);
      } catch (error) {
        const failed = t('Sending failed', '送信できませんでした');
        this.open(alerts, [
          { row: 'alertType', text: `${failed}: ${messageOf(error).replace(/\p{Cc}+/gu, ' ')}` },
        ]);
      }
    });
  }

  /** Without a lease, the live system takes the address of the node. */
  private async connect({ network: planned }: Plan): Promise<void> {
    const wanted = JSON.stringify(planned);
    if (wanted === this.activeNetwork || isUsableLease(this.inventory.dhcp, planned.address)) return;
    await this.system.useAddress(planned);
    this.activeNetwork = wanted;
  }

  /** Clears the selection, because a name can now belong to another disk. */
  private rescan(): void {
    this.wait(this.t('Detecting the disks', 'ディスクを検出しています'), async () => {
      this.inventory = await this.system.probe();
      Object.assign(this.draft, { disks: [], zfsDisks: [] });
      this.open(disks);
    });
  }

  /** DHCP runs while the user answers the first screens. */
  private async waitForLease(): Promise<void> {
    await this.system.requestLease();
    await this.refreshNetwork();
    this.isWaitingForDhcp = false;
    this.terminal.update();
  }

  /** Never changes what the user has typed, or has seen in the summary. */
  private async refreshNetwork(): Promise<void> {
    try {
      const { dhcp, interfaces } = await this.system.probeNetwork();
      const before = proposeNetwork(this.inventory);
      this.inventory = { ...this.inventory, dhcp, interfaces };
      const proposed = proposeNetwork(this.inventory);
      for (const group of [['fqdn'], ['port', 'cidr', 'gateway', 'dns']] as const)
        if (!this.plan && group.every((key) => this.draft[key] === before[key]))
          for (const key of group) this.draft[key] = proposed[key];
      this.terminal.update();
    } catch (error) {
      this.system.log(`Failed to read the state of the network: ${messageOf(error)}`);
    }
  }
}
