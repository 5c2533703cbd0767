/** The destination of alerts, and the question whether its test message has arrived. */
import { gap, note, type Row } from '../form/rows.ts';
import { type Context, choiceField, type Step, textField, withEffect } from './step.ts';

function mailRows({ draft, t }: Context): Row[] {
  return [
    { ...note(draft.mailto), label: t('Recipient', '宛先') },
    textField(
      draft,
      'alertServer',
      t('Mail server', 'メールサーバ'),
      t('Name or IP address.', 'ホスト名または IP アドレス。'),
    ),
    choiceField(draft, 'alertMode', t('Encryption', '暗号化'), [
      { value: 'tls', label: 'TLS (465)' },
      { value: 'starttls', label: 'STARTTLS (587)' },
      { value: 'insecure', label: t('None (25)', 'なし (25)') },
    ]),
    textField(
      draft,
      'alertPort',
      t('Port', 'ポート'),
      t('Leave empty for the usual port.', '標準のポートを使う場合は空のままにします。'),
    ),
    textField(
      draft,
      'alertUser',
      t('User name', 'ユーザー名'),
      t('Leave empty if the server needs no login.', 'ログインが不要な場合は空のままにします。'),
    ),
    { ...textField(draft, 'alertPassword', t('Password', 'パスワード')), kind: 'secret' },
    textField(
      draft,
      'alertFrom',
      t('Sender', '送信元'),
      t(
        'Default: the user name if it is an address, or else the recipient.',
        '既定値はユーザー名 (メールアドレスの場合) または宛先です。',
      ),
    ),
  ];
}

function serviceRows({ draft, t }: Context): Row[] {
  const url = textField(
    draft,
    'alertUrl',
    'URL',
    t(
      'Of the webhook, the ntfy topic or the Gotify server.',
      'Webhook、ntfy のトピック、または Gotify サーバの URL。',
    ),
  );
  if (draft.alertType !== 'ntfy' && draft.alertType !== 'gotify') return [url];
  return [url, { ...textField(draft, 'alertToken', t('Token', 'トークン')), kind: 'secret' }];
}

export const alerts: Step = {
  title: (t) => t('Alerts', 'アラート'),
  keys: {
    alerts: 'alertType',
    'alerts.server': 'alertServer',
    'alerts.port': 'alertPort',
    'alerts.username': 'alertUser',
    'alerts.password': 'alertPassword',
    'alerts.from-address': 'alertFrom',
    'alerts.url': 'alertUrl',
    'alerts.token': 'alertToken',
  },
  placeholders: { alertType: 'later' },
  rows(context) {
    const { draft, t } = context;
    const type = choiceField(
      draft,
      'alertType',
      t('Destination', '送信先'),
      [
        { value: 'smtp', label: t('Email', 'メール') },
        { value: 'slack', label: 'Slack' },
        { value: 'teams', label: 'Microsoft Teams' },
        { value: 'discord', label: 'Discord' },
        { value: 'ntfy', label: 'ntfy' },
        { value: 'gotify', label: 'Gotify' },
        { value: 'later', label: t('Ask at the first login', '初回ログイン時に設定'), keywords: 'later' },
      ],
      t(
        'A long URL is easier to paste at the first login.',
        '長い URL は、初回ログイン時に貼り付けると簡単です。',
      ),
    );
    return [
      note(
        t(
          'Where should the node report a failed backup or disk? The next step sends a test message.',
          'バックアップの失敗やディスクの故障をどこに通知しますか? 次のステップでテストメッセージを送信します。',
        ),
      ),
      gap,
      // A token must not be sent to another service.
      withEffect(type, () => Object.assign(draft, { alertUrl: '', alertToken: '' })),
      ...(draft.alertType === 'later'
        ? []
        : draft.alertType === 'smtp'
          ? mailRows(context)
          : serviceRows(context)),
    ];
  },
};

export const alertTest: Step = {
  title: (t) => t('Test message', 'テストメッセージ'),
  isSkipped: ({ alertType }) => alertType === 'later',
  rows: ({ draft, t }) => [
    note(
      t(
        'A test message was sent. It may take a minute, or be in the spam folder. If it does not arrive, go back and check your entries.',
        'テストメッセージを送信しました。届くまでに 1 分ほどかかることや、迷惑メールフォルダに入ることがあります。届かない場合は、戻って入力内容を確認してください。',
      ),
    ),
    gap,
    choiceField(draft, 'alertArrived', t('Has it arrived?', '届きましたか?'), [
      { value: 'later', label: t('Ask again at the first login', '初回ログイン時に再確認') },
      { value: 'yes', label: t('Yes, it has arrived', 'はい、届きました'), keywords: 'yes' },
    ]),
  ],
};
